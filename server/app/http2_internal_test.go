package app

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// endlessBody counts the bytes that the client has taken from it.
type endlessBody struct{ taken atomic.Int64 }

func (b *endlessBody) Read(p []byte) (int, error) {
	b.taken.Add(int64(len(p)))
	return len(p), nil
}

func TestHTTP2_stalledUploadsDoNotBlockOtherRequests(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			<-r.Context().Done()
			return
		}
		_, _ = io.Copy(w, r.Body)
	}))
	server.EnableHTTP2, server.Config.HTTP2 = true, http2Config(time.Minute)
	server.StartTLS()
	defer server.Close()
	client := server.Client()
	client.Transport.(*http.Transport).MaxConnsPerHost = 1
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	var uploads sync.WaitGroup
	defer uploads.Wait()
	defer cancel()
	send := func(method string, body io.Reader) (*http.Response, error) {
		req, err := http.NewRequestWithContext(ctx, method, server.URL, body)
		if err != nil {
			return nil, err
		}
		return client.Do(req)
	}
	for range 10 {
		body := new(endlessBody)
		uploads.Go(func() {
			if res, err := send(http.MethodPut, body); err == nil {
				t.Errorf("a stalled upload was answered: %s, %v", res.Status, res.Body.Close())
			}
		})
		testkit.Eventually(t, "the upload fills its window", func() bool {
			return body.taken.Load() > streamWindow
		})
	}
	res, err := send(http.MethodPost, strings.NewReader("query"))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if got, err := io.ReadAll(res.Body); string(got) != "query" || err != nil || res.ProtoMajor != 2 {
		t.Errorf("%s answered %q, %v", res.Proto, got, err)
	}
}
