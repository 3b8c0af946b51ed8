package embedfill_test

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestRequest_largeBatchShrinks(t *testing.T) {
	for name, failure := range map[string]modeltest.Failure{
		"too many bytes": {Status: http.StatusRequestEntityTooLarge},
		"above the token rate": {Status: http.StatusTooManyRequests, Header: http.Header{"Retry-After": {"3600"}},
			Message: "Request too large: the limit is 40000 tokens per min"},
		"a rate limit without a reason": {Status: http.StatusTooManyRequests},
		"a crash":                       {Status: http.StatusInternalServerError},
	} {
		t.Run(name, func(t *testing.T) {
			f := start(t, engine.Options{})
			f.provider.OnRequest(func(r modeltest.Request) *modeltest.Failure {
				if len(r.Texts) > 20 {
					return &failure
				}
				return nil
			})
			f.insertTexts(alice, "notes", "text", 400)
			f.awaitFilled(alice, "notes")
			if n := f.sent("text"); n > 900 { // a rate limit causes about 750, or 1,000 if new batches stay large
				t.Errorf("%d texts were sent for 400 rows", n)
			}
		})
	}
}

func TestRequest_rateLimitRefusesNoText(t *testing.T) {
	f := start(t, engine.Options{})
	f.failOn(map[string]int{"text 1": http.StatusTooManyRequests})
	f.insertTexts(alice, "notes", "text", 1)
	testkit.Eventually(t, "more attempts than a bad text gets", func() bool {
		f.pass(10 * time.Minute)
		return f.sent("text") > 13
	})
	f.failOn(nil)
	testkit.Eventually(t, "the vector", func() bool {
		f.pass(10 * time.Minute)
		return f.unfilled(alice, "notes") == 0
	})
}

// hangOn holds the requests with a text that starts with prefix, until resume is called.
func (f *fixture) hangOn(prefix string) (resume func()) {
	resumed := make(chan struct{})
	f.provider.OnRequest(func(r modeltest.Request) *modeltest.Failure {
		if slices.ContainsFunc(r.Texts, func(text string) bool { return strings.HasPrefix(text, prefix) }) {
			<-resumed
		}
		return nil
	})
	resume = sync.OnceFunc(func() { close(resumed) })
	f.T.Cleanup(resume)
	return resume
}

func TestRequest_hangDelaysNoOtherUserOrModel(t *testing.T) {
	f := start(t, engine.Options{})
	f.createModel("other", dimensions)
	f.Run(root, "CREATE USER TABLE app.pages"+strings.Replace(columns, "mini", "other", 1))
	resume := f.hangOn("stuck")
	f.insertTexts(alice, "notes", "stuck", 300)
	f.await("the request", func() bool { return f.sent("stuck") > 0 })
	f.insertTexts(alice, "pages", "text", 3)
	f.insertTexts(bob, "notes", "text", 3)
	f.awaitFilled(alice, "pages")
	f.awaitFilled(bob, "notes")
	f.wantSent("test", 0) // a probe would follow a timeout
	f.wantSent("stuck", 64)
	resume()
	f.awaitFilled(alice, "notes")
	f.wantSent("stuck", 300)
}

func TestRequest_failedBatchIsSplitBetweenOwners(t *testing.T) {
	f := start(t, engine.Options{})
	f.Run(root, "CREATE USER TABLE app.t (id INT PRIMARY KEY, body TEXT)")
	owners := []string{"a", "b", "c", "d", "e", "f"}
	for _, owner := range owners {
		f.Run(root, "CREATE GROUP '"+owner+"'")
		f.insertTexts(root, owner+".t", "text", 1)
	}
	f.insertTexts(alice, "t", "bad", 8)
	f.provider.OnRequest(func(r modeltest.Request) *modeltest.Failure {
		switch all := strings.Join(r.Texts, " "); {
		case !strings.Contains(all, "bad"):
			return nil
		case !strings.Contains(all, "text"):
			<-t.Context().Done()
		}
		return &modeltest.Failure{Status: http.StatusRequestEntityTooLarge}
	})
	f.pass(time.Minute)
	f.Run(root, "ALTER TABLE app.t ADD e EMBEDDING(8) EMBED body USING mini")
	f.await("the other owners", func() bool { return f.unfilled(root, "*.t") == 8 })
	f.wantSent("test", 0)
	if f.sent("text") == len(owners) {
		t.Error("no owner shared a batch with the bad texts")
	}
}

func TestRequest_logLacksTheProvidersMessage(t *testing.T) {
	for _, status := range []int{http.StatusBadRequest, http.StatusUnauthorized} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			var log strings.Builder
			f := start(t, engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			f.provider.OnRequest(func(r modeltest.Request) *modeltest.Failure {
				if status == http.StatusBadRequest && !strings.HasPrefix(r.Texts[0], "private") {
					return nil
				}
				return &modeltest.Failure{Status: status, Message: "private 1 is refused"}
			})
			f.insertTexts(alice, "notes", "private", 1)
			f.awaitProblem("private 1")
			f.Close()
			if strings.Contains(log.String(), "private 1") {
				t.Errorf("status %d: the log has the text:\n%s", status, &log)
			}
		})
	}
}
