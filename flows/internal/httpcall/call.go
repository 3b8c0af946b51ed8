// Package httpcall makes one attempt of an HTTP step. It builds and signs the
// request, checks the host and each redirect, and reads the response, whole or as
// a stream. Secrets never appear in its results or errors.
//
// The caller decides when to retry. The package starts no goroutines.
package httpcall

import (
	"bytes"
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
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/flows/internal/textstream"
	"github.com/kalamdb/kalamdb-go/internal/outbound"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// MaxResponseBytes limits the body of a response.
const MaxResponseBytes = textstream.MaxBytes

const maxRedirects = 3

// StoppedColumn is true in the result of a stream that ended because its row was gone.
const StoppedColumn = "stopped"

// Client makes calls. It is safe for concurrent use.
type Client struct {
	Hosts     outbound.Hosts // that steps may call
	Transport *outbound.Transport
	Now       func() time.Time
}

// Call is one attempt of an HTTP step.
type Call struct {
	*ast.FlowCall
	client  *Client
	secrets secretValues
	request *http.Request
	body    string
}

// NewCall builds a request. values is the row that RequestValues selects. secretOf
// returns a secret of the flow, or "" if it has none by that name.
func (cl *Client) NewCall(ctx context.Context, def *ast.FlowCall, values flowrun.Record,
	secretOf func(name string) (string, error),
) (c *Call, err error) {
	c = &Call{FlowCall: def, client: cl, secrets: secretValues{lookup: secretOf}}
	if _, c.body, err = values["body"].Decoded(); err != nil {
		return nil, err
	}
	address, err := buildURL(def, func(column string) (string, error) {
		kind, text, err := values[column].Decoded()
		if err == nil && kind == value.Null {
			err = flowrun.StuckError("a value in " + shownURL(def) + " is NULL; give it a default with " +
				"COALESCE, or skip the step with WHEN ... IS NOT NULL")
		}
		return text, err
	}, c.secrets.get)
	if err != nil {
		return nil, err
	}
	// The settings may have changed since the flow was created.
	origin, _ := splitOrigin(address)
	if err := cl.mayCall(origin); err != nil {
		return nil, err
	}
	c.request, err = http.NewRequestWithContext(ctx, c.Method, address, strings.NewReader(c.body))
	if err != nil {
		return nil, c.failure("call", err)
	}
	return c, c.setHeaders(values)
}

func (c *Call) setHeaders(values flowrun.Record) (err error) {
	h := c.request.Header
	// This is not sent. It lets net/http repeat a request on a new connection if the service has
	// just closed an idle one.
	h["X-Idempotency-Key"] = nil
	if c.body != "" {
		h.Set("Content-Type", contentType(c.body))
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
			return flowrun.StuckError("the value of header " + name + " has a line break or another " +
				"control character; remove it with REPLACE, or send the value in the body")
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

// Sign adds the headers of the Standard Webhooks
// (https://github.com/standard-webhooks/standard-webhooks, "Webhook metadata").
func (c *Call) Sign(secret, id string) {
	h, at := c.request.Header, strconv.FormatInt(c.client.Now().Unix(), 10)
	h.Set("webhook-id", id)
	h.Set("webhook-timestamp", at)
	if secret == "" {
		return
	}
	keys, ok := outbound.SigningKeys(secret)
	if !ok { // stored by a release that accepted any text, and receivers may rely on it
		keys = [][]byte{[]byte(secret)}
	}
	h.Set("webhook-signature", outbound.Sign(keys, id, at, c.body))
}

// Do makes a call without STREAM, and returns the step's result.
func (c *Call) Do(ctx context.Context) (flowrun.Record, error) {
	res, err := c.send(ctx)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	return c.result(res)
}

// send makes the request, and follows redirects.
func (c *Call) send(ctx context.Context) (*http.Response, error) {
	client := http.Client{Transport: c.client.Transport, CheckRedirect: c.checkRedirect}
	res, err := client.Do(c.request.WithContext(ctx))
	if err != nil {
		return nil, c.failure("call", err)
	}
	return res, nil
}

// checkRedirect allows a redirect to an allowed host. The step's own headers, which may hold
// secrets, go to the first host only.
func (c *Call) checkRedirect(r *http.Request, via []*http.Request) error {
	first := via[0]
	switch {
	case c.succeeded(r.Response.StatusCode):
		return http.ErrUseLastResponse
	case len(via) > maxRedirects:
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
	return c.client.mayCall((&url.URL{Scheme: r.URL.Scheme, User: r.URL.User,
		Host: r.URL.Host}).String())
}

// succeeded reports whether a status ends the step. A 303 means that a write has been done.
func (c *Call) succeeded(status int) bool {
	return status/100 == 2 || slices.Contains(c.Accept, status) ||
		status == http.StatusSeeOther && c.Method != http.MethodGet
}

// result reads a response that is not a stream.
func (c *Call) result(res *http.Response) (flowrun.Record, error) {
	answer, err := io.ReadAll(io.LimitReader(res.Body, MaxResponseBytes+1))
	if !c.succeeded(res.StatusCode) { // the status counts, even if the body is incomplete
		text := c.secrets.redact(res.Status+": "+string(bytes.ToValidUTF8(answer, []byte("?"))), 1)
		return nil, &StatusError{Status: res.StatusCode,
			RetryAfter: retry.After(res.Header, c.client.Now()),
			Err:        fault.New(fault.ForwardFailed, "%s returned %.240s", shownURL(c.FlowCall), text)}
	}
	if err != nil {
		return nil, c.failure("read the response from", err)
	}
	out := c.output(res.StatusCode, string(bytes.ToValidUTF8(answer, []byte("\uFFFD"))))
	if len(answer) > MaxResponseBytes { // the call has had its effect, so it must not be repeated
		out["body"] = flowrun.DroppedCell(fmt.Sprintf("the response from %s is larger than the "+
			"limit of %d bytes; ask the service for less", shownURL(c.FlowCall), MaxResponseBytes))
	}
	return out, nil
}

// output returns the result of a successful step.
func (c *Call) output(status int, body string) flowrun.Record {
	out := flowrun.Record{"status": flowrun.CellOf(value.NewBigInt(int64(status))),
		"body": flowrun.CellOf(value.NewText(c.secrets.redact(body, minRedactedInBody)))}
	if c.Stream != nil {
		out[StoppedColumn] = flowrun.CellOf(value.NewBool(false))
	}
	return out
}

// failure returns the error of a call, without the real URL and without secrets.
func (c *Call) failure(action string, err error) error {
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	text := fmt.Sprintf("%s %s: %.500s", action, shownURL(c.FlowCall),
		c.secrets.redact(err.Error(), 1))
	if errors.As(err, new(flowrun.StuckError)) {
		return flowrun.StuckError(text)
	}
	return fault.New(fault.ForwardFailed, "%s", text)
}

func headerColumn(n int) string { return fmt.Sprint("header_", n) }

// RequestValues returns the select list that computes a request, or "" if that is constant.
func RequestValues(c *ast.FlowCall) string {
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

// AllValues returns a select list with all expressions of a call, or "" if it has none.
func AllValues(c *ast.FlowCall) string {
	list := RequestValues(c)
	if c.Stream == nil {
		return list
	}
	return strings.TrimPrefix(list+", ("+textstream.TargetQuery(c.Stream)+") AS streamed", ", ")
}

// Columns returns the columns of a call's result.
func Columns(c *ast.FlowCall) []string {
	if c.Stream != nil {
		return []string{"status", "body", StoppedColumn}
	}
	return []string{"status", "body"}
}
