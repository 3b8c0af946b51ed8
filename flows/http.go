package flows

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/outbound"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// mostAnswer limits the bytes of a response, and mostHops the redirects of a call.
const (
	mostAnswer = 1 << 20
	mostHops   = 3
)

// errCalls refuses calls to other roles, who could have the server sign any message.
var errCalls = fault.New(fault.PermissionDenied, "only flows created by a dba can make HTTP calls")

// httpCall is one attempt of an HTTP step.
type httpCall struct {
	*ast.FlowCall
	service *Service
	secrets secretValues
	request *http.Request
}

// atCall reports whether a run's next action calls a service, and applies the timeout itself.
func (r *run) atCall() bool {
	step := r.step()
	return callsService(step) && (step.When == "" || r.Passed)
}

// withTimeout limits a context to the flow's timeout.
func (r *run) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.of.Timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, r.of.Timeout,
		fmt.Errorf("no response within the flow's timeout of %s", r.of.Timeout))
}

// call executes an HTTP step. ctx has no deadline, since the timeout covers neither the wait for
// the rate limit nor the whole of a stream.
func (t *stream) call(ctx context.Context, r *run, id session.Identity, step *ast.FlowStep) (
	record, error,
) {
	id, err := t.awaitCall(ctx, r, id)
	switch {
	case err != nil:
		return nil, err
	case r.Tool == nil && !access.Manages(id.Role):
		return nil, errCalls
	case step.HTTP.Stream != nil:
		return t.callStream(ctx, r, id, step)
	}
	ctx, cancel := r.withTimeout(ctx)
	defer cancel()
	c, err := t.newCall(ctx, r, id, step)
	if err == nil && r.Tool != nil {
		err = t.admitToolRequest(ctx, r, id)
	}
	if err != nil {
		return nil, err
	}
	res, err := c.send(ctx)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	return c.result(res)
}

// awaitCall waits for the run's turn, and returns its identity as of then.
func (t *stream) awaitCall(ctx context.Context, r *run, id session.Identity) (
	session.Identity, error,
) {
	waited, err := t.awaitTurn(ctx, r)
	if err != nil || !waited {
		return id, err
	}
	if err := t.checkErased(r); err != nil {
		return id, err
	}
	return t.identity(r)
}

// newCall computes and signs a request. Its webhook-id is the same in each attempt, so that the
// receiver can recognize a repeat.
func (t *stream) newCall(ctx context.Context, r *run, id session.Identity, step *ast.FlowStep) (
	c *httpCall, err error,
) {
	c = &httpCall{FlowCall: step.HTTP, service: t.Service,
		secrets: secretValues{service: t.Service, flow: r.Flow}}
	var values record
	if list := requestValues(c.FlowCall); list != "" {
		if values, err = t.sql(ctx, r, id, "SELECT "+list); err != nil {
			return nil, err
		}
	}
	_, body, err := values["body"].Decoded()
	if err != nil {
		return nil, err
	}
	address, err := buildURL(c.FlowCall, func(column string) (string, error) {
		kind, text, err := values[column].Decoded()
		if err == nil && kind == value.Null {
			err = errStuck("a value in " + shownURL(c.FlowCall) + " is NULL; give it a default with " +
				"COALESCE, or skip the step with WHEN ... IS NOT NULL")
		}
		return text, err
	}, c.secrets.get)
	if err != nil {
		return nil, err
	}
	// The settings may have changed since the flow was created.
	origin, _ := splitOrigin(address)
	if err := t.mayCall(origin); err != nil {
		return nil, err
	}
	c.request, err = http.NewRequestWithContext(ctx, c.Method, address, strings.NewReader(body))
	if err != nil {
		return nil, c.failure("call", err)
	}
	if err := c.setHeaders(values, body); err != nil {
		return nil, err
	}
	secret, err := t.secret(r.Flow, webhookSecret)
	if err != nil {
		return nil, err
	}
	t.sign(c.request, cmp.Or(secret, t.opts.Secret), r.callID(), body)
	return c, nil
}

func (c *httpCall) setHeaders(values record, body string) (err error) {
	h := c.request.Header
	// This is not sent. It lets net/http repeat a request on a new connection if the service has
	// just closed an idle one.
	h["X-Idempotency-Key"] = nil
	if body != "" {
		h.Set("Content-Type", contentType(body))
	}
	if c.Stream != nil {
		h.Set("Accept", "text/event-stream")
	}
	for name, text := range c.Headers {
		if text, err = c.secrets.fillIn(text); err != nil {
			return err
		}
		h.Set(name, text)
	}
	for i, name := range slices.Sorted(maps.Keys(c.ComputedHeaders)) {
		kind, text, err := values[headerColumn(i)].Decoded()
		switch {
		case err != nil:
			return err
		case strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }):
			return errStuck("the value of header " + name + " has a line break or another control " +
				"character; remove it with REPLACE, or send the value in the body")
		case kind != value.Null:
			h.Set(name, text)
		}
	}
	return nil
}

func contentType(body string) string {
	if body[0] == '{' || body[0] == '[' {
		return "application/json"
	}
	return "text/plain; charset=utf-8"
}

// sign adds the headers of the Standard Webhooks
// (https://github.com/standard-webhooks/standard-webhooks, "Webhook metadata").
func (s *Service) sign(r *http.Request, secret, id, body string) {
	at := strconv.FormatInt(s.Now().Unix(), 10)
	r.Header.Set("webhook-id", id)
	r.Header.Set("webhook-timestamp", at)
	if secret == "" {
		return
	}
	keys, ok := outbound.SigningKeys(secret)
	if !ok { // stored by a release that accepted any text, and receivers may rely on it
		keys = [][]byte{[]byte(secret)}
	}
	r.Header.Set("webhook-signature", outbound.Sign(keys, id, at, body))
}

// send makes the request, and follows redirects.
func (c *httpCall) send(ctx context.Context) (*http.Response, error) {
	client := http.Client{Transport: c.service.connections, CheckRedirect: c.checkRedirect}
	res, err := client.Do(c.request.WithContext(ctx))
	if err != nil {
		return nil, c.failure("call", err)
	}
	return res, nil
}

// checkRedirect allows a redirect to an allowed host. The step's own headers, which may hold
// secrets, go to the first host only.
func (c *httpCall) checkRedirect(r *http.Request, via []*http.Request) error {
	first := via[0]
	switch {
	case c.succeeded(r.Response.StatusCode):
		return http.ErrUseLastResponse
	case len(via) > mostHops:
		return errors.New("too many redirects; use the final URL")
	case r.Method != first.Method: // net/http would drop the body, and the step would succeed
		return fmt.Errorf("the %s request was redirected to a GET of %s; call that URL directly, "+
			"or have the service redirect with status 307", first.Method, r.URL.Redacted())
	}
	if _, own := c.Headers["referer"]; !own {
		r.Header.Del("Referer") // net/http adds the previous URL, with its secrets
	}
	if r.URL.Host != first.URL.Host || r.URL.Scheme != first.URL.Scheme {
		for _, headers := range []map[string]string{c.Headers, c.ComputedHeaders} {
			for name := range headers {
				r.Header.Del(name)
			}
		}
	}
	return c.service.mayCall((&url.URL{Scheme: r.URL.Scheme, User: r.URL.User,
		Host: r.URL.Host}).String())
}

// succeeded reports whether a status ends the step. A 303 means that a write has been done.
func (c *httpCall) succeeded(status int) bool {
	return status/100 == 2 || slices.Contains(c.Accept, status) ||
		status == http.StatusSeeOther && c.Method != http.MethodGet
}

// result reads a response that is not a stream.
func (c *httpCall) result(res *http.Response) (record, error) {
	answer, err := io.ReadAll(io.LimitReader(res.Body, mostAnswer+1))
	if !c.succeeded(res.StatusCode) { // the status counts, even if the body is incomplete
		text := c.secrets.redact(res.Status+": "+string(bytes.ToValidUTF8(answer, []byte("?"))), 1)
		return nil, &statusError{status: res.StatusCode,
			retryAfter: retry.After(res.Header, c.service.Now()),
			error:      fault.New(fault.ForwardFailed, "%s returned %.240s", shownURL(c.FlowCall), text)}
	}
	if err != nil {
		return nil, c.failure("read the response from", err)
	}
	out := c.output(res.StatusCode, string(bytes.ToValidUTF8(answer, []byte("\uFFFD"))))
	if len(answer) > mostAnswer { // the call has had its effect, so it must not be repeated
		out["body"] = flowrun.DroppedCell(fmt.Sprintf("the response from %s is larger than the "+
			"limit of %d bytes; ask the service for less", shownURL(c.FlowCall), mostAnswer))
	}
	return out, nil
}

// output returns the result of a successful step.
func (c *httpCall) output(status int, body string) record {
	out := record{"status": flowrun.CellOf(value.NewBigInt(int64(status))),
		"body": flowrun.CellOf(value.NewText(c.secrets.redact(body, minRedactedInBody)))}
	if c.Stream != nil {
		out[stoppedColumn] = flowrun.CellOf(value.NewBool(false))
	}
	return out
}

// failure returns the error of a call, without the real URL and without secrets.
func (c *httpCall) failure(action string, err error) error {
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	text := fmt.Sprintf("%s %s: %.500s", action, shownURL(c.FlowCall),
		c.secrets.redact(err.Error(), 1))
	if errors.As(err, new(errStuck)) {
		return errStuck(text)
	}
	return fault.New(fault.ForwardFailed, "%s", text)
}

func headerColumn(n int) string { return fmt.Sprint("header_", n) }

// requestValues returns the select list that computes a request, or "" if that is constant.
func requestValues(c *ast.FlowCall) string {
	var list []string
	for i, part := range c.URLRest {
		if part.Value != "" {
			list = append(list, part.Value+" AS "+urlColumn(i))
		}
	}
	for i, name := range slices.Sorted(maps.Keys(c.ComputedHeaders)) {
		list = append(list, c.ComputedHeaders[name]+" AS "+headerColumn(i))
	}
	if c.Body != "" {
		list = append(list, c.Body+" AS body")
	}
	return strings.Join(list, ", ")
}

// callValues returns a select list with all expressions of a call, or "" if it has none.
func callValues(c *ast.FlowCall) string {
	list := requestValues(c)
	if c.Stream == nil {
		return list
	}
	return strings.TrimPrefix(list+", ("+streamQuery(c.Stream)+") AS streamed", ", ")
}

// callColumns returns the columns of a call's result.
func callColumns(c *ast.FlowCall) []string {
	if c.Stream != nil {
		return []string{"status", "body", stoppedColumn}
	}
	return []string{"status", "body"}
}
