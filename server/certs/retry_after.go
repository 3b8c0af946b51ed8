package certs

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// The authority's Retry-After header (RFC 8555, sections 6.6 and 7.5.1) is applied in the
// transport, because the library's sleeps would delay a shutdown, and its renewals ignore the
// header. It postpones only the same request: one domain's rate limit can last for days, and must
// not stop the renewals of others.

// maxRequestDelay is how long a request waits; if it is due later, it fails. It also bounds the
// interval of polls, because the library abandons an order after five minutes.
const maxRequestDelay = time.Minute

// requestKey identifies a request apart from its nonce. An order's payload names its domain.
type requestKey struct{ url, payload string }

func keyOf(r *http.Request) requestKey {
	var signed struct{ Payload string }
	if r.GetBody != nil {
		if body, err := r.GetBody(); err == nil {
			_ = json.NewDecoder(body).Decode(&signed) // without a payload, the URL is the key
			_ = body.Close()
		}
	}
	return requestKey{r.URL.String(), signed.Payload}
}

// postpone records a response's Retry-After header, and hides it from the library.
func (a *authority) postpone(key requestKey, res *http.Response) {
	now := time.Now()
	delay := retry.After(res.Header, now)
	res.Header.Del("Retry-After")
	if res.StatusCode < http.StatusBadRequest {
		delay = min(delay, maxRequestDelay)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.notBefore, func(_ requestKey, due time.Time) bool { return due.Before(now) })
	if delay > 0 {
		a.notBefore[key] = now.Add(delay)
	}
}

// waitUntilDue returns nil once a request may be sent.
func (a *authority) waitUntilDue(ctx context.Context, key requestKey) error {
	a.mu.Lock()
	due := a.notBefore[key]
	a.mu.Unlock()
	delay := time.Until(due)
	if delay > maxRequestDelay {
		return fmt.Errorf("the certificate authority asked to wait until %s; the server will retry "+
			"after that", due.UTC().Format(time.RFC3339))
	}
	return retry.Sleep(ctx, max(delay, 0))
}
