package features

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// send makes one HTTP request, and returns the response with its body.
func (a *actor) send(method, path, body string, header http.Header) (
	*http.Response, string, error,
) {
	ctx, cancel := context.WithTimeout(a.ctx, a.timeout())
	defer cancel()
	c := a.client.At(cmp.Or(a.node, a.client.AnyNode()))
	request, err := http.NewRequestWithContext(ctx, method, c.URL+path, strings.NewReader(body))
	a.check(err)
	request.Header = c.Header()
	maps.Copy(request.Header, header)
	response, err := c.HTTP.Do(request)
	if err != nil {
		a.env.Logf("%s: %v", a.client.Name, err)
		return nil, "", err
	}
	content, err := io.ReadAll(response.Body)
	a.env.Logf("%s: %s %s %.200q -> %s %.400q", a.client.Name, method, request.URL, body,
		response.Status, content)
	return response, string(content), errors.Join(err, response.Body.Close())
}

// transfer is like once for a request about a file. It returns the response's header and body.
func (a *actor) transfer(status int, method, path, body string, header http.Header) (
	responseHeader http.Header, responseBody string,
) {
	a.eventually(func() error {
		response, content, err := a.send(method, path, body, header)
		a.check(err)
		responseHeader, responseBody = response.Header, content
		outcome := fmt.Sprintf("%s %s -> %s %.400q", method, response.Request.URL, response.Status,
			content)
		switch response.StatusCode {
		case status:
			return nil
		case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusInsufficientStorage:
			a.repeated = method != http.MethodGet
			a.retireIfRepeated()
		default:
			a.failf("%s; want %d", outcome, status)
		}
		return errors.New(outcome)
	})
	return responseHeader, responseBody
}

// expectFile downloads a file through every node.
func (a *actor) expectFile(want, path string) {
	for _, n := range a.env.Members() {
		if _, got := a.at(n).transfer(http.StatusOK, http.MethodGet, path, "", nil); got != want {
			a.failf("%s on node %d is %q, want %q", path, n.ID, got, want)
		}
	}
}

// serve handles the nodes' requests to an address until the run ends, and returns its URL.
func (f *feature) serve(address string, handler http.Handler) string {
	listener, err := new(net.ListenConfig).Listen(f.ctx, "tcp", address)
	f.check(err)
	server := &http.Server{Handler: handler, ReadHeaderTimeout: harness.Patience}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // if it fails, so do the requests
	context.AfterFunc(f.ctx, func() {
		_ = server.Close()
		serving.Wait()
	})
	return "http://" + listener.Addr().String()
}
