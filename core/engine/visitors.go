package engine

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/core/internal/limits/ratelimit"
)

const (
	defaultVisitorRate = 300 // calls a minute
	// minVisitorRequestID is the length from which a visitor's request id is taken to be random.
	minVisitorRequestID = 16
)

func newVisitorRate(o *Options) *ratelimit.Buckets {
	return ratelimit.New(cmp.Or(max(o.VisitorRate, 0), defaultVisitorRate), time.Minute, o.Now)
}

// adaptForVisitor prepares the request of a caller without an account, and returns its sink. All
// visitors have one identity, so a request id is scoped by the client's address instead.
func adaptForVisitor(req *Request, sink Sink) Sink {
	var warnings []string
	if n := len(req.RequestID); n >= minVisitorRequestID {
		req.RequestID = visitorRequestID(ratelimit.NetworkOf(req.Remote), req)
	} else if n > 0 {
		req.RequestID, warnings = "", []string{fmt.Sprintf("the request id was ignored, so a repeated "+
			"call would run again; a visitor's must be random and have at least %d characters",
			minVisitorRequestID)}
	}
	req.Retry = false // which would store the error of any call, even one that is not granted
	return func(res *Result) error {
		res.AsUser, res.Warnings = "", append(res.Warnings, warnings...)
		return sink(res)
	}
}

// visitorRequestID returns an id that only the same call from the same network has, so that nobody
// gets another visitor's result or blocks their call.
func visitorRequestID(network string, req *Request) string {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %q", network, req.RequestID, req.SQL)
	for _, p := range req.Params {
		fmt.Fprintf(h, " %q", p.Text())
	}
	return hex.EncodeToString(h.Sum(nil))
}
