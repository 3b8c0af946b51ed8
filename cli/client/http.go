package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/connpool"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
)

// call is one HTTP request, possibly sent several times.
type call struct {
	method, path string
	body         any // sent as JSON; nil sends none
	header       http.Header

	// content is sent as it is, in place of body; nil sends none. took is told the headers of an
	// answer that is no error. With keep the answer is not read: its body is put there.
	content []byte
	took    func(http.Header) error
	keep    *kept
	file    *io.SectionReader // in place of content that is too large for memory

	anonymous  bool // without credentials
	repeatable bool // sending it twice does no harm
	retry      bool // it was sent before
	brief      bool // it is no statement: the answer comes soon or never

	hasLabel, dryRun bool // see checkFeatures

	usesHints bool
	owner     string // see hintCache
	hint      hint   // of the current attempt
}

// briefTimeout is how long the answer to a brief call may take.
const briefTimeout = 10 * time.Second

// attempts is how often a request is sent where no restart is waited for.
const attempts = 4

// send runs a call until it has an answer, and decodes it into out. An answer
// that is an error is decoded too, and then returned.
func (c *Client) send(ctx context.Context, ca *call, out any) error {
	body, err := marshal(ca.body)
	if err != nil {
		return fault.Wrap(fault.InvalidParameter, err, "a parameter cannot be encoded as JSON")
	}
	var epoch uint64
	if !ca.anonymous {
		if epoch, err = c.auth.epochOf(ctx); err != nil {
			return err
		}
	}
	rejected := ""    // the access token that the server called expired
	noQuorum := false // an attempt was answered with NO_QUORUM
	start := time.Now()
	for attempt := 1; ; attempt++ {
		token, err := c.credentials(ctx, ca, rejected)
		if err != nil {
			return err
		}
		if !ca.anonymous && epoch != c.auth.epoch.Load() {
			return userChangedError()
		}
		if ca.usesHints {
			ca.hint = c.hints.get(ca.owner)
		} else if ca.path == wire.PathLogin || ca.path == wire.PathRefresh {
			ca.hint = c.hints.atHome()
		}
		var wait time.Duration
		if err = c.checkFeatures(ctx, ca, attempt > 1); err == nil {
			if wait, err = c.attempt(ctx, ca, token, body, ca.retry || attempt > 1, out); err == nil {
				return nil
			}
			err = c.hints.failed(ca.hint, err)
		}
		// For a change of password, INVALID_CREDENTIALS may be about the password.
		if c.auth.replaces(err) && !ca.anonymous && rejected == "" &&
			(ca.repeatable || fault.Is(err, fault.TokenExpired)) {
			rejected = token
			continue
		}
		noQuorum = noQuorum || fault.Is(err, fault.NoQuorum)
		if noQuorum && errors.Is(err, ErrUnreachable) {
			err = warnOfEarlier(err)
		}
		wait = max(wait, c.backoff(attempt))
		if !ca.repeatable || !worthRetry(err) || wait > c.opts.MaxBackoff ||
			!c.again(err, attempt, time.Since(start)+wait) {
			return err
		}
		if err := retry.Sleep(ctx, wait); err != nil {
			return fault.From(err)
		}
	}
}

// warnOfEarlier adds what the server would say of a repeat, if it could still be reached.
func warnOfEarlier(err error) error {
	e := *fault.From(err)
	e.Message += " (an earlier attempt failed with NO_QUORUM; if it was a write, it may still commit)"
	return &e
}

// again reports whether a request that failed is sent once more.
func (c *Client) again(err error, attempt int, spent time.Duration) bool {
	switch {
	case c.opts.MaxAttempts > 0:
		return attempt < c.opts.MaxAttempts
	case attempt == 1:
		return true
	case spent >= c.opts.RetryFor:
		return false
	}
	return attempt < attempts || c.reached.Load() && restarting(err)
}

// restarting reports whether err is what a server that restarts, and those
// around it, answer.
func restarting(err error) bool {
	switch fault.CodeOf(err) {
	case fault.ShuttingDown, fault.StorageUnavailable, fault.ForwardFailed, fault.NotLeader,
		fault.NoQuorum:
		return true
	}
	return false
}

// worthRetry reports whether the same request may succeed soon. What took too
// long or was called off would do so again, a locked account stays locked for
// minutes, and a certificate that is not trusted is not trusted sooner.
func worthRetry(err error) bool {
	if _, ok := distrust(err); ok {
		return false
	}
	f := fault.From(err)
	switch f.Code {
	case fault.StatementTimeout, fault.Cancelled, fault.AccountLocked:
		return false
	}
	return isRetryable(f)
}

// errRetryable is the cause of an error whose code is from a newer server, which allows a retry.
var errRetryable = errors.New("a retry may succeed")

// markRetryable keeps the server's field retryable where the error's code does not imply it.
func markRetryable(e *fault.Error, retryable bool) *fault.Error {
	if retryable && e.Code.Info().Code != e.Code {
		e.Err = errRetryable
	}
	return e
}

func isRetryable(e *fault.Error) bool { return e.Code.Info().Retryable || e.Err == errRetryable }

// backoff returns the wait after the given failure, counted from 1.
func (c *Client) backoff(failure int) time.Duration {
	b := retry.Backoff{Min: c.opts.MinBackoff, Max: c.opts.MaxBackoff}
	return retry.Jitter(b.Delay(failure))
}

// credentials returns the bearer token for a call, or "" when it goes with
// Basic or with nothing.
func (c *Client) credentials(ctx context.Context, ca *call, rejected string) (string, error) {
	if ca.anonymous || c.opts.Basic {
		return "", nil
	}
	return c.auth.token(ctx, rejected)
}

// attempt sends the call once. It returns how long the server asks to wait.
func (c *Client) attempt(
	ctx context.Context, ca *call, token string, body []byte, isRetry bool, out any,
) (time.Duration, error) {
	to := c.endpointOf(ca)
	if ca.hint.direct != nil {
		var stop func()
		ctx, stop = ca.hint.direct.watch(ctx)
		defer stop()
	}
	if to.pool != nil && ca.path == wire.PathSQL && ca.body != nil {
		switch resp, err := c.postPooled(ctx, to.pool, ca, token, body, isRetry); {
		case err == nil:
			c.reached.Store(true)
			return c.decode(ca, resp, out)
		case !errors.Is(err, mux.ErrRefused):
			return 0, c.unreachableAt(ctx, to.url, err)
		}
	}
	limit := c.limit(ctx, ca)
	ctx = limit.Context
	defer func() {
		if ca.keep == nil || ca.keep.limit != limit {
			limit.end()
		}
	}()
	req, err := c.request(ctx, ca, token, body)
	if err != nil {
		return 0, err
	}
	if isRetry {
		req.Header.Set(wire.HeaderRetry, "true")
	}
	resp, err := to.http.Do(req)
	if err != nil {
		return 0, c.unreachableAt(ctx, to.url, err)
	}
	c.reached.Store(true)
	if resp.StatusCode < http.StatusBadRequest {
		if ca.keep != nil {
			*ca.keep = kept{status: resp.StatusCode, header: resp.Header, body: resp.Body, limit: limit}
			return 0, nil
		}
		if ca.took != nil {
			return 0, errors.Join(ca.took(resp.Header), resp.Body.Close())
		}
	}
	defer resp.Body.Close()
	data, err := connpool.ReadBody(resp, c.opts.MaxResponseBytes)
	if err != nil {
		return 0, c.unreachableAt(ctx, to.url, err)
	}
	return c.decode(ca, mux.Response{Status: resp.StatusCode, Header: resp.Header, Body: data}, out)
}

// endpointOf returns where the current attempt of a call goes.
func (c *Client) endpointOf(ca *call) endpoint {
	if ca.hint.direct != nil {
		return *ca.hint.direct
	}
	return endpoint{url: c.opts.URL, http: c.http, pool: c.pool}
}

// decode reads a response into out. It returns how long the server asks to wait.
func (c *Client) decode(ca *call, resp mux.Response, out any) (time.Duration, error) {
	if direct := ca.hint.direct; direct != nil {
		if err := direct.checkDirect(resp.Status, resp.Body); err != nil {
			return 0, err
		}
	}
	c.hints.learn(ca, resp.Header)
	err := readAnswer(resp.Status, resp.Body, out)
	if err == nil {
		return 0, nil
	}
	if resp.Status == http.StatusNotFound && alwaysServed(ca.path) &&
		!fault.Is(err, fault.UserNotFound) {
		err = fault.Wrap(fault.CodeOf(err), ErrNoAPI,
			"there is no KalamDB API at %s (HTTP status 404); check the URL", c.opts.URL)
	}
	return retryAfter(resp.Header, time.Now()), err
}

// ErrNoAPI means that a login or health check got HTTP status 404: a server answered, but the
// URL is not that of a KalamDB API. Test for it with [errors.Is].
var ErrNoAPI = errors.New("client: no KalamDB API at this URL (HTTP status 404)")

// alwaysServed reports whether path is one of the first that a client requests, which every
// KalamDB server has.
func alwaysServed(path string) bool {
	return path == wire.PathHealth || path == wire.PathLogin || path == wire.PathMe
}

// errSilent is the cause of a context that ended because no answer came.
var errSilent = errors.New("client: timed out waiting for a response")

// slowest is how many bytes a slow connection sends in a second.
const slowest = 16 << 10

// limit is a context that ends when no answer came in time.
type limit struct {
	context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer // nil for no limit
	time   time.Duration
}

// limit bounds one attempt.
func (c *Client) limit(ctx context.Context, ca *call) *limit {
	l := &limit{time: c.opts.RequestTimeout}
	if l.time < 0 && (ca.content != nil || ca.file != nil || ca.keep != nil) {
		l.time = time.Minute
	}
	if ca.brief && (l.time < 0 || l.time > briefTimeout) {
		l.time = briefTimeout
	}
	if l.time > 0 {
		l.time += time.Duration(len(ca.content)/slowest) * time.Second
		if ca.file != nil {
			l.time += time.Duration(ca.file.Size()/slowest) * time.Second
		}
	}
	l.Context, l.cancel = context.WithCancelCause(ctx)
	if l.time >= 0 {
		l.timer = time.AfterFunc(l.time, func() { l.cancel(errSilent) })
	}
	return l
}

// again begins the time anew, for more of an answer.
func (l *limit) again() {
	if l.timer != nil {
		l.timer.Reset(l.time)
	}
}

// pause has no time pass until again.
func (l *limit) pause() {
	if l.timer != nil {
		l.timer.Stop()
	}
}

func (l *limit) end() {
	l.pause()
	l.cancel(nil)
}

func (c *Client) request(
	ctx context.Context, ca *call, token string, body []byte,
) (*http.Request, error) {
	var r io.Reader
	switch {
	case ca.body != nil:
		r = bytes.NewReader(body)
	case ca.content != nil:
		r = bytes.NewReader(ca.content)
	case ca.file != nil:
		r = io.NewSectionReader(ca.file, 0, ca.file.Size())
	}
	req, err := http.NewRequestWithContext(ctx, ca.method, c.endpointOf(ca).url+ca.path, r)
	if err != nil {
		return nil, fault.Wrap(fault.InvalidParameter, err, "cannot build the HTTP request")
	}
	for k, v := range ca.header {
		req.Header[k] = v
	}
	if ca.body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	req.Header.Set("Accept", "application/json")
	req.Header.Set(wire.HeaderTypes, wire.TypesOwn)
	if ca.hint.node != "" {
		req.Header.Set(wire.HeaderNode, ca.hint.node)
	}
	if !ca.anonymous {
		c.identify(req.Header, token)
	}
	return req, checkHeader(req.Header)
}

// checkHeader refuses values that HTTP can't carry. The server would also drop spaces around a
// user's id, and act for another user.
func checkHeader(header http.Header) error {
	for name, values := range header {
		if slices.ContainsFunc(values, hasControl) {
			return fault.New(fault.InvalidParameter,
				"the value for the header %s contains a line break or another control character; "+
					"remove it", name)
		}
	}
	if user := header.Get(wire.HeaderUserID); user != strings.Trim(user, " \t") {
		return fault.New(fault.InvalidParameter,
			"As must not start or end with a space, but is %q", fault.Excerpt(user, 64))
	}
	return nil
}

func hasControl(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7F })
}

// identify adds who is asking and for whom.
func (c *Client) identify(h http.Header, token string) {
	switch {
	case token != "":
		h.Set("Authorization", "Bearer "+token)
	case c.opts.Basic && c.opts.User != "":
		r := http.Request{Header: h}
		r.SetBasicAuth(c.opts.User, c.opts.Password)
	}
	if c.opts.As != "" && h.Get(wire.HeaderUserID) == "" {
		h.Set(wire.HeaderUserID, c.opts.As)
	}
}

// unreachable makes an error of a failed exchange: the context's end, or that
// no answer came.
func (c *Client) unreachable(ctx context.Context, err error) error {
	return c.unreachableAt(ctx, c.opts.URL, err)
}

func (c *Client) unreachableAt(ctx context.Context, url string, err error) error {
	if errors.Is(err, mux.ErrTooLarge) {
		return fault.New(fault.ResultTooLarge,
			"the response is larger than %d bytes; add a LIMIT or raise MaxResponseBytes",
			c.opts.MaxResponseBytes)
	}
	if context.Cause(ctx) == errSilent || errors.Is(err, mux.ErrTimeout) {
		return fault.Wrap(fault.ForwardFailed, errors.Join(ErrUnreachable, errSilent),
			"%s did not respond in time; check the network connection", url)
	}
	if ctx.Err() != nil {
		return fault.From(ctx.Err())
	}
	if why, ok := distrust(err); ok {
		return fault.Wrap(fault.ForwardFailed, errors.Join(ErrUnreachable, err),
			"the certificate of %s is not trusted: %v", url, why)
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return fault.Wrap(fault.ForwardFailed, errors.Join(ErrUnreachable, err),
			"%s does not support HTTPS; use http:// instead of https://", url)
	}
	return fault.Wrap(fault.ForwardFailed, errors.Join(ErrUnreachable, err),
		"cannot connect to %s; check that the server is running and that the URL is correct",
		url)
}

// distrust returns why the server's certificate was refused, if that is what err says.
func distrust(err error) (why error, ok bool) {
	var refused *tls.CertificateVerificationError
	if !errors.As(err, &refused) {
		return nil, false
	}
	return refused.Err, true
}

// readAnswer decodes an answer, and returns the error that it holds.
func readAnswer(status int, data []byte, out any) error {
	var failure *wire.Error
	if status >= http.StatusBadRequest {
		if failure = serverError(data); failure == nil {
			return foreignError(status, data)
		}
	}
	if out != nil {
		if err := unmarshal(data, out); err != nil && failure == nil {
			return notFromServer(err)
		}
	}
	if failure != nil {
		return markRetryable(failure.Fault(), failure.Retryable)
	}
	return nil
}

// serverError returns the error in a response body, or nil if it is not in the server's form.
// Gateways also send JSON with an "error", but not one with a code and "retryable".
func serverError(data []byte) *wire.Error {
	var body struct {
		Status wire.Status `json:"status"`
		Error  struct {
			wire.Error
			Retryable *bool `json:"retryable"`
		} `json:"error"`
	}
	if json.Unmarshal(data, &body) != nil || body.Status != wire.Failure ||
		body.Error.Code == "" || body.Error.Retryable == nil {
		return nil
	}
	body.Error.Error.Retryable = *body.Error.Retryable
	return &body.Error.Error
}

func notFromServer(cause error) error {
	return fault.Wrap(fault.Internal, cause,
		"the response is not from a KalamDB server; check the URL")
}

// required returns err, or an error if a successful response lacks the named member, which the
// server always sends.
func required(err error, member string, present bool) error {
	if err == nil && !present {
		return notFromServer(errors.New("the response has no " + member))
	}
	return err
}

func unmarshal(data []byte, out any) error {
	if r, ok := out.(*sqlResponse); ok {
		return r.decode(data)
	}
	return json.Unmarshal(data, out)
}

// foreignError explains an error that has no body of ours, as a proxy's.
func foreignError(status int, data []byte) error {
	code := fault.Internal
	switch status {
	case http.StatusNotFound:
		if len(data) == 0 { // HEAD, which is sent for uploads only
			code = fault.FileNotFound
		}
	case http.StatusUnauthorized:
		code = fault.InvalidCredentials
	case http.StatusForbidden:
		code = fault.PermissionDenied
	case http.StatusConflict, http.StatusLocked:
		code = fault.InUse
	case http.StatusPreconditionFailed:
		code = fault.PreconditionFailed
	case http.StatusRequestEntityTooLarge:
		code = fault.PayloadTooLarge
	case http.StatusTooManyRequests:
		code = fault.RateLimitExceeded
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		code = fault.ForwardFailed
	}
	return fault.New(code, "HTTP status %d %s: %q", status, http.StatusText(status),
		fault.Excerpt(string(data), 200))
}

// retryAfter reads Retry-After in either of its forms; 0 without one.
func retryAfter(h http.Header, now time.Time) time.Duration {
	v := h.Get("Retry-After")
	if s, err := strconv.ParseUint(v, 10, 31); err == nil {
		return time.Duration(s) * time.Second
	}
	if t, err := http.ParseTime(v); err == nil {
		return max(t.Sub(now), 0)
	}
	return 0
}
