package certs // to replace the transport, so that the clock can be simulated

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type fixedResponse struct {
	status     int
	retryAfter string
}

func (f fixedResponse) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: f.status, Header: http.Header{"Retry-After": {f.retryAfter}}, Body: http.NoBody}, nil
}

func TestAuthority_RetryAfter(t *testing.T) {
	const shutdown = 61 * time.Second
	for response, want := range map[fixedResponse]struct {
		delay time.Duration
		err   string
	}{
		{503, "40"}:                            {delay: 40 * time.Second},
		{503, "Sat, 01 Jan 2000 00:00:20 GMT"}: {delay: 20 * time.Second},
		{503, "soon"}:                          {},
		{200, "86400"}:                         {delay: time.Minute},
		{429, "7200"}:                          {err: "until 2000-01-01T02:00:00Z"},
	} {
		synctest.Test(t, func(t *testing.T) {
			life, stop := context.WithTimeout(t.Context(), shutdown)
			defer stop()
			a, start := newAuthority(life), time.Now()
			a.transport.RegisterProtocol("fake", response)
			order := func(domain, nonce string) error {
				r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "fake://authority/order",
					strings.NewReader(`{"protected": "`+nonce+`", "payload": "`+domain+`"}`))
				res, err := a.RoundTrip(r)
				if err != nil {
					return err
				}
				return res.Body.Close()
			}
			if order("a", "1") != nil || order("b", "2") != nil || time.Since(start) > 0 {
				t.Errorf("%v: another domain was held up", response)
			}
			err := order("a", "3")
			if time.Since(start) != want.delay || (err == nil) != (want.err == "") || !strings.Contains(a.reason(), want.err) {
				t.Errorf("%v: got %v after %v, want %v", response, err, time.Since(start), want)
			}
			if _ = order("a", "4"); time.Since(start) > shutdown {
				t.Errorf("%v: the wait delayed the shutdown", response)
			}
		})
	}
}
