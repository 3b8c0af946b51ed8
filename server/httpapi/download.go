package httpapi

import (
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/core/files"
)

// download serves a content, or the ranges of it that the request asks for. If reading fails before
// the first byte, it returns the error. If it fails later, it cuts the connection.
func (a *API) download(x *exchange, modified time.Time, content *files.Reader) error {
	from := &trackedContent{ReadSeeker: content.Verified()}
	to := &delayedStatus{ResponseWriter: &paced{x.w, a.opts.StreamWriteTimeout}}
	http.ServeContent(to, x.r, "", modified, from)
	failed := from.err.Load()
	if failed == nil {
		to.send()
		return nil
	}
	if to.sent {
		a.logFailure(x.w, x.r, *failed)
		panic(http.ErrAbortHandler)
	}
	for _, name := range []string{
		"Accept-Ranges", "Content-Disposition", "Content-Location", "Content-Range", "ETag",
		"Last-Modified",
	} {
		x.w.Header().Del(name)
	}
	return *failed
}

// trackedContent records the read error that http.ServeContent drops.
type trackedContent struct {
	io.ReadSeeker
	err atomic.Pointer[error] // several ranges are read by another goroutine
}

// Read implements io.Reader.
func (c *trackedContent) Read(p []byte) (int, error) {
	n, err := c.ReadSeeker.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		c.err.Store(&err)
	}
	return n, err
}

// delayedStatus holds a response's status back until the first byte of its body.
type delayedStatus struct {
	http.ResponseWriter
	status int
	sent   bool
}

// WriteHeader implements http.ResponseWriter.
func (w *delayedStatus) WriteHeader(status int) { w.status = status }

// Write implements io.Writer.
func (w *delayedStatus) Write(p []byte) (int, error) {
	w.send()
	return w.ResponseWriter.Write(p)
}

func (w *delayedStatus) send() {
	if !w.sent && w.status != 0 {
		w.ResponseWriter.WriteHeader(w.status)
	}
	w.sent = true
}
