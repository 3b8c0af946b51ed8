package mux

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"net/http"
	"runtime/debug"
	"time"
)

// worker serves one request at a time. Workers are reused, because a new goroutine would spend
// longer growing its stack than running a small query.
type worker struct {
	server *Server
	work   chan struct{} // has a token when a request is ready
	ctx    context.Context
	cancel context.CancelFunc // called under the lock of the request's connection

	conn     *serverConn
	id       uint32
	request  *http.Request
	content  []byte
	body     requestBody
	response response
}

type requestBody struct{ bytes.Reader }

// Close implements io.Closer.
func (*requestBody) Close() error { return nil }

func newWorker(s *Server) *worker {
	w := &worker{server: s, work: make(chan struct{}, 1), request: new(http.Request)}
	w.ctx, w.cancel = context.WithCancel(s.ctx)
	w.response = response{worker: w, header: make(http.Header)}
	return w
}

// start passes a request to an idle worker. It does not retain body.
func (w *worker) start(c *serverConn, id uint32, header http.Header, body []byte) {
	w.conn, w.id, w.content = c, id, append(w.content[:0], body...)
	w.body.Reset(w.content)
	*w.request = *c.template.WithContext(w.ctx)
	w.request.Header, w.request.Body, w.request.ContentLength = header, &w.body, int64(len(body))
	w.work <- struct{}{}
}

func (w *worker) run() {
	defer func() { w.cancel() }()
	for range w.work {
		w.serve()
		w.conn.finish(w.id)
		if w.conn = nil; w.ctx.Err() != nil {
			w.ctx, w.cancel = context.WithCancel(w.server.ctx)
		}
		if !w.server.keepWorker(w) {
			return
		}
	}
}

func (w *worker) serve() {
	defer func() {
		if p := recover(); p != nil {
			w.server.opts.Logger.Error("panic in a request", "path", w.request.URL.Path,
				"panic", p, "stack", string(debug.Stack()))
			w.conn.out.close()
		}
	}()
	w.response.reset()
	w.server.opts.Handler.ServeHTTP(&w.response, w.request)
	if w.response.finish() != nil && w.server.ctx.Err() != nil {
		w.conn.out.close() // the client did not cancel the request, so it is still waiting
	}
}

// response is an [http.ResponseWriter]. It holds back the last piece of the body, which is sent
// with the status.
type response struct {
	worker *worker
	header http.Header
	status int
	head   []byte
	piece  []byte
	err    error
}

func (r *response) reset() {
	clear(r.header)
	r.status, r.piece, r.err = 0, r.piece[:0], nil
}

// Header implements [http.ResponseWriter].
func (r *response) Header() http.Header { return r.header }

// WriteHeader implements [http.ResponseWriter].
func (r *response) WriteHeader(status int) { r.status = cmp.Or(r.status, status) }

// SetReadDeadline does nothing, because the body has already arrived.
func (*response) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline does nothing, because Options.WriteTimeout applies to the whole connection.
func (*response) SetWriteDeadline(time.Time) error { return nil }

// Write implements [http.ResponseWriter].
func (r *response) Write(p []byte) (written int, err error) {
	for r.err == nil && len(r.piece)+len(p) > pieceSize {
		n := pieceSize - len(r.piece)
		r.err = r.sendPiece(p[:n])
		r.piece, p, written = r.piece[:0], p[n:], written+n
	}
	if r.err != nil {
		return written, r.err
	}
	r.piece = append(r.piece, p...)
	return written + len(p), nil
}

// sendPiece sends what was held back, followed by rest.
func (r *response) sendPiece(rest []byte) error {
	w := r.worker
	err := w.conn.window.take(w.ctx)
	if err == nil {
		if err = w.conn.out.put(w.ctx, pieceFrame, w.id, r.piece, rest); err != nil {
			w.conn.window.release()
		}
	}
	if errors.Is(err, errSlowClient) {
		w.conn.cut()
	}
	return err
}

func (r *response) finish() error {
	if r.err != nil {
		return r.err
	}
	r.head = binary.BigEndian.AppendUint16(r.head[:0], uint16(cmp.Or(r.status, http.StatusOK)))
	r.head = append(r.head, 0, 0)
	for name, values := range r.header {
		if name == "Content-Length" || name == "Content-Type" {
			continue
		}
		for _, value := range values {
			r.head, _ = AppendField(r.head, name, value) // a value that is not text is left out
		}
	}
	binary.BigEndian.PutUint16(r.head[2:], uint16(len(r.head)-4))
	w := r.worker
	return w.conn.out.put(w.ctx, responseFrame, w.id, r.head, r.piece)
}
