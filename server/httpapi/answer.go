package httpapi

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/histogram"
	"github.com/kalamdb/kalamdb-go/core/trace"
	"github.com/kalamdb/kalamdb-go/server/internal/connlimit"
	"github.com/kalamdb/kalamdb-go/server/metrics"
)

// answer is the answer to a request, of which it knows what is counted and logged.
type answer struct {
	http.ResponseWriter
	start  time.Time
	status int    // 0 until it is known
	route  *route // nil for a path that is none
	trace  trace.Context
	id     string          // of the request
	conn   *connlimit.Conn // nil for a request that another node has forwarded
}

// maxRequestID bounds the ids that clients give their requests, in bytes.
const maxRequestID = 128

// newAnswer returns the answer to a request, which tells its id and trace: those of the client,
// else new ones.
func newAnswer(w http.ResponseWriter, r *http.Request) *answer {
	a := &answer{ResponseWriter: w, start: time.Now()}
	h := w.Header()
	if given := r.Header[headerTraceparent]; len(given) == 1 {
		if c, ok := trace.Parse(given[0]); ok {
			a.trace = c.Next()
			h[headerTraceparent] = []string{a.trace.String()}
		}
	}
	if a.trace == (trace.Context{}) {
		a.trace = trace.New()
	}
	if given := r.Header[headerRequestID]; len(given) == 1 && printable(given[0]) {
		a.id = given[0]
	} else {
		a.id = a.trace.ID()
	}
	h[headerRequestID] = []string{a.id}
	return a
}

// The headers as net/http writes them.
var (
	headerTraceparent = http.CanonicalHeaderKey(wire.HeaderTraceparent)
	headerRequestID   = http.CanonicalHeaderKey(wire.HeaderRequestID)
)

// printable reports whether an id can stand in a log.
func printable(id string) bool {
	for i := range len(id) {
		if id[i] <= ' ' || id[i] > '~' {
			return false
		}
	}
	return id != "" && len(id) <= maxRequestID
}

// Unwrap is for http.ResponseController.
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (a *answer) WriteHeader(status int) {
	if a.status == 0 && (status >= http.StatusOK || status == http.StatusSwitchingProtocols) {
		a.status = status
	}
	a.ResponseWriter.WriteHeader(status)
}

// ReadFrom implements io.ReaderFrom, which spares copies of files.
func (a *answer) ReadFrom(r io.Reader) (int64, error) { return io.Copy(a.ResponseWriter, r) }

// Hijack implements http.Hijacker.
func (a *answer) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	c, rw, err := http.NewResponseController(a.ResponseWriter).Hijack()
	if err == nil {
		a.status = http.StatusSwitchingProtocols
	}
	return c, rw, err
}

// count counts the answer, which has been given.
func (a *answer) count() {
	if a.status == 0 {
		a.status = http.StatusOK
	}
	if a.route != nil && a.status < len(a.route.took) {
		a.route.of(a.status).Observe(time.Since(a.start))
	}
}

// route is a path, or the beginning of some, that is served.
type route struct {
	path string
	took [600]atomic.Pointer[histogram.Durations] // by status
}

func (r *route) of(status int) *histogram.Durations {
	at := &r.took[status]
	if at.Load() == nil {
		at.CompareAndSwap(nil, new(histogram.Durations))
	}
	return at.Load()
}

// Spreads tells how long the answers took, by route and status.
func (a *API) Spreads() (all []engine.Spread) {
	for _, r := range a.counted {
		for status := range r.took {
			if d := r.took[status].Load(); d != nil {
				all = append(all, metrics.RequestDuration(r.path, status, d.Counts()))
			}
		}
	}
	return all
}
