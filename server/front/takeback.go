package front

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/textproto"
	"slices"
)

// A connection often begins with a request for net/http, such as a login or a browser's preflight,
// and then carries only simple ones. It is taken back at the first of those.

// begunKey is the context key for the connection that net/http reads a request from.
type begunKey struct{}

// intercept makes net/http offer its requests to takeBack before it passes them to the handler.
func (s *Server) intercept() {
	other := s.opts.HTTP
	s.handler = other.Handler
	other.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if from, ok := r.Context().Value(begunKey{}).(*begun); ok {
			defer from.head.release() // a hijacked connection gets no further state
		}
		if !s.takeBack(w, r) {
			s.handler.ServeHTTP(w, r)
		}
	})
	other.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if b, ok := asBegun(c); ok {
			return context.WithValue(ctx, begunKey{}, b)
		}
		return ctx
	}
	before := other.ConnState
	other.ConnState = func(c net.Conn, state http.ConnState) {
		if noteState(c, state); before != nil {
			before(c, state)
		}
	}
}

// takeBack takes over r's connection and reports true if r is a request that is read here. The
// head is written out again as net/http understood it, so both agree on where the request ends.
func (s *Server) takeBack(w http.ResponseWriter, r *http.Request) bool {
	from, ok := r.Context().Value(begunKey{}).(*begun)
	if !ok || r.Method != http.MethodPost || r.RequestURI != s.opts.Path || r.Proto != "HTTP/1.1" ||
		r.Close || r.TransferEncoding != nil || r.ContentLength > maxBody || s.opts.Foreign(r.Header) {
		return false
	}
	read := bytes.NewBuffer(slices.Concat(s.line, []byte("Host: "+r.Host+"\r\n")))
	if hasPaddedValue(r.Header) || r.Header.Write(read) != nil {
		return false
	}
	read.WriteString("\r\n")
	if new(head).read(read.Bytes(), s.line) != complete {
		return false
	}
	c := newConn(s, from.raw)
	c.rwc, c.request.TLS = from.Conn, r.TLS
	c.state.Store(active)
	if !s.admit(c) {
		return false
	}
	_, buffered, err := http.NewResponseController(w).Hijack()
	if err == nil {
		_, err = io.CopyN(read, buffered, int64(buffered.Reader.Buffered()))
	}
	if err != nil { // the connection has failed
		c.rwc.Close()
	} else {
		c.buf = append(append(c.buf, read.Bytes()...), from.read...)
	}
	s.run(c, c.serveRequests)
	return true
}

// hasPaddedValue reports whether Header.Write would trim a value, as after a blank folded line.
func hasPaddedValue(h http.Header) bool {
	for _, values := range h {
		if slices.ContainsFunc(values, func(v string) bool { return v != textproto.TrimString(v) }) {
			return true
		}
	}
	return false
}
