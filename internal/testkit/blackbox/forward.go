package blackbox

import (
	"io"
	"net/http"
)

// LimitBody prepares a request for an httputil.ReverseProxy, so that its body is not read past
// its declared length. The transport reads once more to check for the end. If the response has
// begun by then, the proxy's server has closed the body, and the failed read cuts the response
// short (https://go.dev/issue/40747).
func LimitBody(r *http.Request) {
	if r.ContentLength > 0 {
		r.Body = struct {
			io.Reader
			io.Closer
		}{io.LimitReader(r.Body, r.ContentLength), r.Body}
	}
}
