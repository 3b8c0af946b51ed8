package client

import (
	"encoding/json"
	"math"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

func FuzzMarshal(f *testing.F) {
	f.Add("SELECT ?", "", int64(0))
	f.Add("\"\\\x00\u2028<\xff", "é\n\x7f😀", int64(math.MinInt64))
	f.Fuzz(func(t *testing.T, sql, text string, n int64) {
		text = strings.ToValidUTF8(text, "")
		all := []any{text, n, int(n), uint64(n), float64(n), nil, true, []byte(text), time.Unix(0, n), []string{text}}
		for _, params := range [][]any{nil, all[:1], all} {
			body, err := new(Client).body(&Request{SQL: sql, Params: params, RequestID: text, Namespace: text, Group: sql})
			if err != nil {
				t.Fatal(err)
			}
			var decoded [2]any
			for i, encode := range []func(any) ([]byte, error){marshal, json.Marshal} {
				data, err := encode(body)
				if err == nil {
					decoded[i], err = decode("", data)
				}
				if err != nil {
					t.Fatalf("%s: %v", data, err)
				}
			}
			if !reflect.DeepEqual(decoded[0], decoded[1]) {
				t.Errorf("got %v, want %v", decoded[0], decoded[1])
			}
		}
	})
}

func TestNewID_increases(t *testing.T) {
	last := ""
	for range 10_000 {
		id := newID()
		if len(id) != 32 || id[:16] <= last {
			t.Fatalf("%s follows %s", id, last)
		}
		last = id[:16]
	}
}

func TestClient_pooledRequestsBehaveLikeNetHTTP(t *testing.T) {
	headers := make(chan http.Header, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path, moved := strings.CutPrefix(r.URL.Path, "/moved"); moved {
			http.Redirect(w, r, path, http.StatusTemporaryRedirect)
			return
		}
		for _, name := range []string{"Accept-Encoding", "Content-Length", "Referer"} {
			r.Header.Del(name)
		}
		headers <- r.Header
		_, _ = w.Write([]byte(responseWith("")))
	}))
	defer server.Close()
	for _, opts := range []Options{
		{URL: server.URL}, {URL: server.URL + "/prefix", Token: "t", As: "ann"}, {URL: server.URL + "/moved", Token: "t"},
		{URL: server.URL, User: "ann", Password: "p", Basic: true},
	} {
		opts.MaxAttempts = 1
		pooled, _ := New(opts)
		defer pooled.Close()
		opts.HTTPClient = server.Client()
		standard, _ := New(opts)
		for _, r := range []Request{{}, {As: "bob"}, {}, {MinSeq: "1:2", Retry: true}, {Retry: true}, {}, {As: "bob\r\nX-Retry: true"}} {
			r.SQL = "SELECT 1"
			var got [2]http.Header
			for i, c := range []*Client{pooled, standard} {
				if _, err := c.Do(t.Context(), r); err == nil {
					got[i] = <-headers
				}
			}
			if !reflect.DeepEqual(got[0], got[1]) || (got[0] == nil) != strings.Contains(r.As, "\n") {
				t.Errorf("%+v to %s has the header %v, want %v", r, opts.URL, got[0], got[1])
			}
		}
	}
}

func TestClient_refusesValuesThatAHeaderCannotCarry(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("it sent %v", r.Header) }))
	defer server.Close()
	for _, test := range []struct {
		opts Options
		r    Request
	}{
		{r: Request{As: "a\x00"}}, {r: Request{As: " a"}}, {r: Request{MinSeq: "1\n"}},
		{opts: Options{As: "a "}}, {opts: Options{Token: "t\n"}},
	} {
		test.opts.URL, test.r.SQL = server.URL, "SELECT 1"
		c, _ := New(test.opts)
		if _, err := c.Do(t.Context(), test.r); !fault.Is(err, fault.InvalidParameter) {
			t.Errorf("%+v: %v", test, err)
		}
		c.Close()
	}
}

func TestSQLResponse_refusesARowWiderThanItsSchema(t *testing.T) {
	r := sqlResponse{schemas: new(schemaCache)}
	if err := r.decode([]byte(responseWith(`["1",2,3]`))); err == nil || len(r.results.Results) > 0 {
		t.Errorf("got %+v, %v", r.results, err)
	}
}
