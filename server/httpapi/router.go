package httpapi

import "net/http"

// router is an http.ServeMux that records its patterns, so that a test can compare them with
// docs/reference/openapi.yaml.
type router struct {
	mux      http.ServeMux
	patterns []string
}

// HandleFunc registers f for a pattern of http.ServeMux.
func (r *router) HandleFunc(pattern string, f http.HandlerFunc) {
	r.patterns = append(r.patterns, pattern)
	r.mux.HandleFunc(pattern, f)
}

// ServeHTTP implements http.Handler.
func (r *router) ServeHTTP(w http.ResponseWriter, req *http.Request) { r.mux.ServeHTTP(w, req) }
