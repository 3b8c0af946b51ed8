package embedfill_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

var root, alice, bob = enginetest.Root, enginetest.Alice, enginetest.Bob

const (
	dimensions = 8
	columns    = " (id INT PRIMARY KEY, body TEXT, n INT, e EMBEDDING(8) EMBED body USING mini)"
)

// fixture is a database with the model mini and the table app.notes, whose clock can jump ahead.
type fixture struct {
	*enginetest.Fixture
	provider *modeltest.Server
	ahead    *atomic.Int64
}

func start(t *testing.T, o engine.Options) *fixture {
	t.Parallel()
	f := &fixture{provider: modeltest.Start(t), ahead: new(atomic.Int64)}
	f.provider.SetDimensions(dimensions)
	o.Shards, o.Models.Hosts = 2, []string{f.provider.Host}
	o.Now = func() time.Time { return time.Now().Add(time.Duration(f.ahead.Load())) }
	f.Fixture = enginetest.New(t, t.TempDir(), o)
	f.createModel("mini", dimensions)
	f.Run(root, "CREATE NAMESPACE app; CREATE USER TABLE app.notes"+columns)
	return f
}

func (f *fixture) createModel(name string, dimensions int) {
	f.Run(root, "CREATE MODEL $1 WITH (api = 'openai', url = $2, name = 'text-embedding-3-small', "+
		"secret = $3, dimensions = $4)", name, f.provider.URL(modelapi.OpenAI), modeltest.Secret, dimensions)
}

func (f *fixture) pass(d time.Duration) { f.ahead.Add(int64(d)) }

// await lets time pass quickly until a condition holds.
func (f *fixture) await(what string, done func() bool) {
	f.T.Helper()
	testkit.Eventually(f.T, what, func() bool {
		f.pass(time.Second)
		return done()
	})
}

// unfilled returns the number of texts without a vector. It fails if a vector is not its text's.
func (f *fixture) unfilled(id engine.Identity, table string) (n int) {
	f.T.Helper()
	for _, r := range f.Run(id, "SELECT body, e FROM app."+table).Rows {
		hasText := !r[0].IsNull() && r[0].Str() != ""
		if r[1].IsNull() {
			if hasText {
				n++
			}
			continue
		}
		want, err := value.NewEmbedding(modeltest.Vector(r[0].Text(), len(r[1].Str())/4))
		if err != nil || !hasText || r[1] != want {
			f.T.Fatalf("the text %q in %s has the vector %s (%v)", r[0].Text(), table, r[1].Text(), err)
		}
	}
	return n
}

func (f *fixture) awaitFilled(id engine.Identity, table string) {
	f.T.Helper()
	f.await(table+" to be filled", func() bool { return f.unfilled(id, table) == 0 })
}

// sent returns how many texts that start with a prefix the provider has got.
func (f *fixture) sent(prefix string) (n int) {
	for _, r := range f.provider.Requests() {
		for _, text := range r.Texts {
			if strings.HasPrefix(text, prefix) {
				n++
			}
		}
	}
	return n
}

func (f *fixture) wantSent(prefix string, want int) {
	f.T.Helper()
	if n := f.sent(prefix); n != want {
		f.T.Errorf("the provider got %d texts that start with %q, want %d", n, prefix, want)
	}
}

// failOn makes the requests fail that contain a text.
func (f *fixture) failOn(statuses map[string]int) {
	f.provider.OnRequest(func(r modeltest.Request) *modeltest.Failure {
		for text, status := range statuses {
			if slices.Contains(r.Texts, text) {
				return &modeltest.Failure{Status: status, Message: "no " + text}
			}
		}
		return nil
	})
}

func (f *fixture) awaitProblem(part string) {
	f.T.Helper()
	f.await("the problem "+part, func() bool { return strings.Contains(f.Rows(root, "SHOW MODELS"), part) })
}

func (f *fixture) insertTexts(id engine.Identity, table, prefix string, n int) {
	f.T.Helper()
	f.Run(id, fmt.Sprintf("INSERT INTO app.%s (id, body) WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL "+
		"SELECT i + 1 FROM s WHERE i < %d) SELECT i, CONCAT('%s ', i) FROM s", table, n, prefix))
}
