package features

import (
	"encoding/base64"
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
			"Tus-Resumable": {"1.0.0"}, "Upload-Length": {strconv.Itoa(size)},
			"Upload-Metadata": {
				"path " + base64.StdEncoding.EncodeToString([]byte(root.expand("@/%s", path)))},
		})
		_, id, _ := strings.Cut(header.Get("Location"), "/v1/uploads/")
		return "/v1/uploads/" + id
	}
	var upload string
	send := func(offset int, piece string) {
		ana.transfer(http.StatusNoContent, http.MethodPatch, upload, piece, http.Header{
			"Tus-Resumable": {"1.0.0"}, "Upload-Offset": {strconv.Itoa(offset)},
			"Content-Type": {"application/offset+octet-stream"},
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
			ana.expectFile(first+second, root.expand("/v1/files/@/%d", root.phase))
			begin(http.StatusTooManyRequests, "too-large", fileQuota*2/3)
		},
	}
}
