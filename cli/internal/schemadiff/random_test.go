package schemadiff_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// randomSchema renders testdata/random.sql. An edit changes the number that decides one of the
// template's choices, or one of its names.
type randomSchema struct {
	modelURL string
	rand     *rand.Rand
	choices  map[string]int
	names    map[string]string // by the first name, such as posts or posts.title
}

func (s *randomSchema) pick(key string, options ...string) string {
	if _, ok := s.choices[key]; !ok {
		s.choices[key] = s.rand.Int()
	}
	return options[s.choices[key]%len(options)]
}

func (s *randomSchema) render(t *testing.T) string {
	source := must(template.New("random.sql").Funcs(template.FuncMap{"pick": s.pick,
		"on": func(key string) string { return s.pick(key, "", "yes", "yes") },
	}).ParseFiles("testdata/random.sql"))(t)
	var b strings.Builder
	check(t, source.Execute(&b, s.modelURL))
	return s.named(b.String())
}

// named replaces <posts> and <posts.title> with their present names.
func (s *randomSchema) named(text string) string {
	return regexp.MustCompile(`<[\w.]+>`).ReplaceAllStringFunc(text, func(key string) string {
		key = strings.Trim(key, "<>")
		s.names[key] = cmp.Or(s.names[key], key[strings.Index(key, ".")+1:])
		return s.names[key]
	})
}

func (s *randomSchema) edit() (renames []schemadiff.Rename) {
	keys := slices.Sorted(maps.Keys(s.choices))
	for range 1 << s.rand.IntN(7) {
		s.choices[keys[s.rand.IntN(len(keys))]] = s.rand.Int()
	}
	keys = slices.Sorted(maps.Keys(s.names))
	for s.rand.IntN(2) == 0 {
		key := keys[s.rand.IntN(len(keys))]
		from := "app." + s.names[key]
		if table, _, isColumn := strings.Cut(key, "."); isColumn {
			from = "app." + cmp.Or(s.names[table], table) + "." + s.names[key]
		}
		s.names[key] = fmt.Sprint(strings.TrimRight(s.names[key], "0123456789"), s.rand.Uint32())
		renames = append(renames, schemadiff.Rename{From: from, To: s.names[key]})
	}
	return renames
}

const keptRows = `SELECT p._owner, p.<posts.id>, p.<posts.title>, p.<posts.score> = 7, r.<replies.body>,
  (SELECT COUNT(*) FROM app.<prices>)
  FROM app.*.<posts> p JOIN app.*.<replies> r ON r._owner = p._owner AND r.<replies.post> = p.<posts.id> ORDER BY 1, 2`

// forbidden has statements that every variant of the schema refuses to a user, by various means.
var forbidden = []string{
	"INSERT INTO app.<posts> (<posts.id>, <posts.title>, <posts.score>) VALUES (90, 'high', 100)",
	"INSERT INTO app.<posts> (<posts.id>, <posts.title>, paid) VALUES (91, 'free', TRUE)",
	"INSERT INTO app.wallets (id, cents) VALUES (1, 500)",
}

func TestRandomEdits(t *testing.T) { testRandomEdits(t, 0, 15) }

func TestRandomEdits_system(t *testing.T) {
	testkit.SkipIfShort(t)
	for stream := range uint64(5) {
		t.Run(fmt.Sprint(stream), func(t *testing.T) { testRandomEdits(t, stream+1, 40) })
	}
}

func testRandomEdits(t *testing.T, stream uint64, rounds int) {
	provider := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the model was called") }))
	defer provider.Close()
	t.Setenv("KALAMDB_FLOWS_HOSTS", provider.Listener.Addr().String())
	ctx, live, scratch := t.Context(), server(t), server(t)
	s := &randomSchema{provider.URL, rand.New(rand.NewPCG(testkit.Seed(t), stream)), map[string]int{}, map[string]string{}}
	from := load(t, live, s.render(t))
	query(t, live, s.named("CREATE USER 'ana'; CREATE USER 'ben'; CREATE GROUP 'team'; INSERT INTO app.<prices> (id) VALUES (1)"))
	for _, owner := range []string{"ana", "ben", "team"} {
		query(t, live, s.named(fmt.Sprintf(`
  INSERT INTO app.%[1]q.<posts> (<posts.id>, <posts.title>, <posts.score>) VALUES (1, 'by %[1]s', 7), (2, 'two', 8);
  INSERT INTO app.%[1]q.<replies> (id, <replies.post>, <replies.body>) VALUES (1, 1, 'to %[1]s'), (2, 2, 'ok')`, owner)))
	}
	rows := query(t, live, s.named(keptRows))
	if strings.Count(rows, "\n") != 6 {
		t.Fatalf("rows: %s", rows)
	}
	for round := range rounds {
		probes := s.named(strings.Join(forbidden, ";") + ";")
		renames := s.edit()
		to := load(t, scratch, s.render(t))
		probes += s.named(strings.Join(forbidden, ";"))
		plan := must(schemadiff.Compare(from, to, renames))(t)
		fail := func(format string, args ...any) {
			t.Helper()
			t.Fatalf("round %d: %s\n%s", round, fmt.Sprintf(format, args...), plan.Script())
		}
		apply := func(steps []schemadiff.Step) {
			for _, step := range steps {
				if step.IsFill {
					continue
				}
				if step.Undo != "" { // the statement can be taken back, and then runs again
					if _, err := live.Exec(ctx, step.SQL+";"+step.Undo); err != nil {
						fail("undo %s: %v", step.SQL, err)
					}
				}
				if err := (&schemadiff.Plan{Steps: []schemadiff.Step{{Namespace: step.Namespace, SQL: step.SQL}}}).Apply(ctx, live); err != nil {
					fail("%v", err)
				}
				locked := must(schemadiff.ReadLocks(ctx, live))(t)["app"]
				for _, sql := range slices.Compact(slices.Sorted(strings.SplitSeq(probes, ";"))) {
					if table := strings.Fields(sql)[2]; slices.Contains(locked, strings.TrimPrefix(table, "app.")) {
						continue // the write would wait
					}
					if attemptSQL(t, live, live, client.Request{SQL: sql, As: "ana"}) == nil {
						fail("%s is allowed after %s", sql, step.SQL)
					}
				}
			}
		}
		if round%3 == 2 { // stop halfway, and compare again as kalam dev does
			apply(plan.Steps[:s.rand.IntN(len(plan.Steps)+1)])
			plan = must(schemadiff.Compare(must(schemadiff.Read(ctx, live))(t), to, renames))(t)
		}
		apply(plan.Steps)
		from = must(schemadiff.Read(ctx, live))(t)
		if got, want := describe(t, live), describe(t, scratch); got != want {
			fail("got\n%s\nwant\n%s", got, want)
		}
		if closed := from.Closed(); closed != nil {
			fail("%v stay locked", closed)
		}
		if rest := must(schemadiff.Compare(from, to, nil))(t); len(rest.Steps)+len(schemadiff.Differences(from, to)) > 0 {
			fail("%v remain:\n%s\nafter", schemadiff.Differences(from, to), rest.Script())
		}
		if got := query(t, live, s.named(keptRows)); got != rows {
			fail("the rows are\n%s\nwant\n%s", got, rows)
		}
		if round%5 == 0 {
			check(t, schemadiff.Restore(ctx, scratch, from))
			if list := schemadiff.Differences(to, must(schemadiff.Read(ctx, scratch))(t)); list != nil {
				fail("after Restore: %v", list)
			}
		}
	}
}

// describe lists the columns and rules of tables and views without the code under test.
func describe(t *testing.T, c *client.Client) string {
	text := query(t, c, `SELECT table_name, column_name, ordinal_position, column_type, is_nullable, column_default
  FROM information_schema.columns WHERE table_schema = 'app'; SHOW POLICIES;
  SELECT table_name, index_name, column_name, non_unique FROM information_schema.statistics WHERE table_schema = 'app'`)
	lines := slices.Sorted(strings.Lines(text))
	return strings.Join(slices.DeleteFunc(lines, regexp.MustCompile("user_files|webhook_events").MatchString), "")
}
