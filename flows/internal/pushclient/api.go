package pushclient

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// maxResponseBytes limits what is read of a response. The longest have a batch of receipts.
const maxResponseBytes = 1 << 20

// request is a POST to the API of FCM or Expo.
type request struct {
	url, contentType string
	bearer           string // "" for none
	body             []byte
}

type response struct {
	status     int
	retryAfter time.Duration
}

// post decodes the response into v, whatever its status. It follows no redirect, so that the
// credentials reach no other host.
func post(ctx context.Context, transport http.RoundTripper, r request, v any) (response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.url, bytes.NewReader(r.body))
	if err != nil {
		return response{}, err
	}
	req.Header.Set("Content-Type", r.contentType)
	req.Header.Set("Accept", "application/json")
	if r.bearer != "" {
		req.Header.Set("Authorization", "Bearer "+r.bearer)
	}
	allowRepeat(req)
	res, err := transport.RoundTrip(req)
	if err != nil {
		return response{}, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxResponseBytes))
	// A proxy's error page is not JSON. Callers then go by the status and the missing fields.
	_ = json.Unmarshal(body, v)
	return response{res.StatusCode, retry.After(res.Header, time.Now())}, err
}

// allowRepeat lets net/http repeat a request if the service has just closed an idle connection. The
// header is not sent.
func allowRepeat(r *http.Request) { r.Header["X-Idempotency-Key"] = nil }

// isTemporary reports whether a later request may get a better status.
func isTemporary(status int) bool {
	return status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}

// isForeign reports whether a failure, with the service's error code, shows that the URL does not
// lead to the service. Then no device gets a message.
func isForeign(res response, code string) bool {
	return code == "" && (res.status < http.StatusBadRequest || res.status == http.StatusNotFound ||
		res.status == http.StatusMethodNotAllowed)
}

var errorCode = regexp.MustCompile(`^[A-Za-z_]{1,40}$`)

// withCode adds a service's error code to a problem. The services' messages are never shown, since
// they can quote a token.
func withCode(problem, code string) string {
	if !errorCode.MatchString(code) {
		return problem
	}
	return problem + " (" + code + ")"
}
