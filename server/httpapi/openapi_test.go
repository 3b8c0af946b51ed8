package httpapi_test

import (
	"bytes"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/httpapi"
	"github.com/kalamdb/kalamdb-go/server/internal/console"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

const openAPIFile = "../../docs/reference/openapi.yaml"

// nodePrefix begins the routes that only the nodes of a cluster use, on a port of their own. They
// are not part of the API, so the description must leave them out.
const nodePrefix = "/v1/node/"

// This test compares paths and methods; tests/e2e/openapi compares requests and responses.
func TestAPI_routesMatchOpenAPI(t *testing.T) {
	t.Parallel()
	served, described := servedRoutes(t), describedRoutes(t)
	for _, route := range slices.Sorted(maps.Keys(served)) {
		if !described[route] {
			t.Errorf("the server has %s; add it to %s", route, openAPIFile)
		}
	}
	for _, route := range slices.Sorted(maps.Keys(described)) {
		if !served[route] {
			t.Errorf("%s has %s, but the server does not", openAPIFile, route)
		}
	}
}

// servedRoutes returns routes such as "GET /healthz" and "PUT /v1/files/*". It tries every method on
// each registered path, because some handlers check the method themselves.
func servedRoutes(t *testing.T) map[string]bool {
	s := servertest.Start(t)
	routes := make(map[string]bool)
	try := func(path, name string) {
		found := false
		for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE"} {
			if serves(t, s, method, path) {
				routes[method+" "+name], found = true, true
			}
		}
		if !found {
			t.Errorf("%s is registered, but serves no method", name)
		}
	}
	for _, path := range httpapi.RegisteredPaths() {
		switch {
		case strings.HasPrefix(path, nodePrefix):
		case strings.HasSuffix(path, "/"):
			try(path+"x", path+"*")
		default:
			try(path, path)
		}
	}
	for _, path := range console.Paths() {
		try(path, path)
	}
	return routes
}

// serves reports whether a method reaches a handler. A CORS preflight does not count.
func serves(t *testing.T, s *servertest.Server, method, path string) bool {
	res, body := s.Do(t, method, path, nil, servertest.Root(), servertest.With("Tus-Resumable", "1.0.0"))
	switch res.StatusCode {
	case http.StatusMethodNotAllowed:
		return false
	case http.StatusNoContent:
		return method != http.MethodOptions
	case http.StatusNotFound:
		return !bytes.Contains(body, []byte("no endpoint at"))
	}
	return true
}

var (
	pathLine   = regexp.MustCompile(`^  (/\S*):$`)
	methodLine = regexp.MustCompile(`^    (get|head|post|put|patch|delete|options|trace):`)
	enumLine   = regexp.MustCompile(`^      - \{name: (\w+), in: path, .*enum: \[(.*?)\]`)
)

// describedRoutes returns the description's routes in the form of servedRoutes. A path parameter
// with an enum gives one route for each value. It reads the file by its indentation, which keeps a
// YAML library out of this released module; a line that it misses shows up as a missing route.
func describedRoutes(t *testing.T) map[string]bool {
	// The test cache ignores files outside this module, but make changes this variable with each
	// commit. Use -count=1 while you edit the description.
	_ = os.Getenv("KALAM_TEST_BUILD")
	text, err := os.ReadFile(openAPIFile)
	if err != nil {
		t.Fatal(err)
	}
	routes := make(map[string]bool)
	var paths []string
	for line := range strings.Lines(string(text)) {
		line = strings.TrimRight(line, "\r\n")
		if m := pathLine.FindStringSubmatch(line); m != nil {
			paths = []string{m[1]}
		} else if m := enumLine.FindStringSubmatch(line); m != nil {
			template := paths[0]
			paths = nil
			for value := range strings.SplitSeq(m[2], ", ") {
				paths = append(paths, strings.Replace(template, "{"+m[1]+"}", value, 1))
			}
		} else if m := methodLine.FindStringSubmatch(line); m != nil {
			for _, path := range paths {
				if prefix, _, templated := strings.Cut(path, "{"); templated {
					path = prefix + "*"
				}
				routes[strings.ToUpper(m[1])+" "+path] = true
			}
		}
	}
	return routes
}
