package features

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
)

// uploads checks that a resumable upload continues on any node after a fault, and that an
// unfinished one still counts against the quota.
func uploads(root *actor) script {
	if !root.hasLocalStorage() {
		return script{}
	}
	ana := root.newUser("ana")
	begin := func(status int, path string, size int) string {
		header, _ := ana.transfer(status, http.MethodPost, "/v1/uploads", "", http.Header{
			"Upload-Length": {strconv.Itoa(size)},
			"Upload-Metadata": {
				"path " + base64.StdEncoding.EncodeToString([]byte(root.expand("@/%s", path)))},
		})
		_, id, _ := strings.Cut(header.Get("Location"), "/v1/uploads/")
		return "/v1/uploads/" + id
	}
	var upload string
	send := func(offset int, piece string) {
		ana.transfer(http.StatusNoContent, http.MethodPatch, upload, piece, http.Header{
			"Upload-Offset": {strconv.Itoa(offset)}, "Content-Type": {"application/offset+octet-stream"},
		})
	}
	const first, second = "before the fault, ", "and after it"
	begin(http.StatusCreated, "large", fileQuota*2/3)
	return script{
		before: func() {
			upload = begin(http.StatusCreated, strconv.Itoa(root.phase), len(first+second))
			send(0, first)
		},
		after: func() {
			send(len(first), second)
			path := root.expand("/v1/files/@/%d", root.phase)
			for _, n := range root.env.Members() {
				_, got := ana.at(n).transfer(http.StatusOK, http.MethodGet, path, "", nil)
				if got != first+second {
					root.failf("%s on node %d is %q", path, n.ID, got)
				}
			}
			begin(http.StatusTooManyRequests, "too-large", fileQuota*2/3)
		},
	}
}

// transfer is like once for a request about a file. It returns the response's header and body.
func (a *actor) transfer(status int, method, path, body string, header http.Header) (
	responseHeader http.Header, responseBody string,
) {
	a.eventually(func() error {
		c := a.client.At(cmp.Or(a.node, a.client.AnyNode()))
		request, err := http.NewRequestWithContext(a.ctx, method, c.URL+path, strings.NewReader(body))
		a.check(err)
		request.Header = c.Header()
		request.Header.Set("Tus-Resumable", "1.0.0")
		maps.Copy(request.Header, header)
		response, err := c.HTTP.Do(request)
		a.check(err)
		content, err := io.ReadAll(response.Body)
		a.check(errors.Join(err, response.Body.Close()))
		responseHeader, responseBody = response.Header, string(content)
		outcome := fmt.Sprintf("%s %s -> %s %q", method, request.URL, response.Status, content)
		a.env.Logf("%s: %s", a.client.Name, outcome)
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
