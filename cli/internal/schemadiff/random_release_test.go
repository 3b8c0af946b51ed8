package schemadiff_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/template"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// TestRandomReleases_packages releases the edits of TestRandomEdits with kalam migrate, from two branches at a time, while
// the old app writes and the shell or a server is killed. It needs Node, and the client from make sdk-build.
func TestRandomReleases_packages(t *testing.T) {
	for _, size := range [][2]int{{1, 12}, {6, 4}} {
		nodes, rounds := size[0], size[1]
		t.Run(fmt.Sprint(nodes, "_nodes"), func(t *testing.T) {
			p := newProject(t, nodes)
			for range rounds {
				p.releaseTwoBranches()
			}
			if p.kills == 0 || p.writes == 0 {
				t.Fatal("nothing was killed or written")
			}
			t.Logf("%d releases, %d kills, %d assumptions, %d writes", 2*rounds, p.kills, p.assumptions, p.writes)
		})
	}
}

// version is a schema.sql: the random schema, and the state of testdata/ledger.sql.
type version struct {
	*randomSchema
	Note, Offset int
}

func (v version) clone() version {
	v.randomSchema = &randomSchema{v.modelURL, v.rand, maps.Clone(v.choices), maps.Clone(v.names)}
	return v
}

func (v version) text(t *testing.T) string {
	var b strings.Builder
	check(t, must(template.ParseFiles("testdata/ledger.sql"))(t).Execute(&b, v))
	return v.render(t) + v.named(b.String())
}

// editLedger may move the notes to a new column, or convert the amounts in place. It returns the fill.
func (v *version) editLedger() string {
	switch v.rand.IntN(4) {
	case 0:
		v.Note++
		return fmt.Sprintf("UPDATE app.*.ledger SET note%d = note%d;", v.Note, v.Note-1)
	case 1:
		v.Note++
		return fmt.Sprintf("-- repeatable\nUPDATE app.*.ledger SET note%d = note%d WHERE NOT (note%[1]d <=> note%[2]d);", v.Note, v.Note-1)
	case 2:
		v.Offset += 1000
		return "UPDATE app.*.ledger SET amount = amount + 1000;"
	}
	return ""
}

// merge takes from theirs whatever differs there from base.
func merge[V comparable](ours, base, theirs map[string]V) {
	for key, value := range theirs {
		if old, existed := base[key]; !existed || old != value {
			ours[key] = value
		}
	}
}

// project is an app in production.
type project struct {
	t             *testing.T
	dir           string
	nodes         blackbox.Cluster
	root, scratch *client.Client
	released      version
	app           *oldApp

	kills, assumptions, writes int
}

func newProject(t *testing.T, size int) *project {
	provider := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the model was called") }))
	t.Cleanup(provider.Close)
	hosts := provider.Listener.Addr().String()
	t.Setenv("KALAMDB_FLOWS_HOSTS", hosts)
	p := &project{t: t, dir: t.TempDir(), scratch: server(t), nodes: must(blackbox.NewCluster(size, "127.0.0.1"))(t)}
	data := t.TempDir()
	t.Cleanup(func() { check(t, p.nodes.Stop()) })
	check(t, p.nodes.Start(t.Context(), func(id int) blackbox.Options {
		env := []string{"KALAMDB_FLOWS_HOSTS=" + hosts}
		if size > 1 {
			env = append(env, p.nodes.Settings(id)...)
		}
		return blackbox.Options{Binary: testkit.Binary(t, "kalamdb-server"), DataDir: filepath.Join(data, strconv.Itoa(id)),
			Port: p.nodes[id-1].Port, Env: env}
	}))
	p.settle()
	p.root = connect(t, p.nodes[0].URL)
	p.released.randomSchema = &randomSchema{provider.URL, rand.New(rand.NewPCG(testkit.Seed(t), uint64(size))), map[string]int{},
		map[string]string{}}
	p.diff("init", p.released, nil, "")
	p.kalam("migrate")
	query(t, p.root, "CREATE USER 'ana' WITH PASSWORD '"+appPassword+"'; CREATE USER 'ben'")
	p.app = startOldApp(t, p.nodes[size-1].URL)
	for i := range 20 { // so that a fill has many steps, on all shards
		query(t, p.root, fmt.Sprintf(`CREATE USER 'u%d'; INSERT INTO app."u%[1]d".ledger VALUES (1, 1, 'idle')`, i))
	}
	return p
}

func connect(t *testing.T, url string) *client.Client {
	c := must(client.New(client.Options{URL: url, User: blackbox.RootUser, Password: blackbox.RootPassword}))(t)
	t.Cleanup(func() { check(t, c.Close()) })
	return c
}

func (p *project) settle() {
	if len(p.nodes) > 1 {
		check(p.t, p.nodes.Settle(p.t.Context(), timelimit.Patience, func(id int) *blackbox.Client {
			return &blackbox.Client{URL: p.nodes[id-1].URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)}
		}))
	}
}

func (p *project) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), testkit.Binary(p.t, "kalam"), args...)
	cmd.Dir = p.dir
	cmd.Env = append(os.Environ(), "HOME="+p.dir, "KALAM_PASSWORD="+blackbox.RootPassword,
		"KALAM_URL="+p.nodes[p.released.rand.IntN(len(p.nodes))].URL, "KALAM_MODEL_MINI_SECRET=key",
		"KALAM_WEBHOOK_PAY_SECRET=whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	return cmd
}

func (p *project) kalam(args ...string) {
	p.t.Helper()
	if out, err := p.command(args...).CombinedOutput(); err != nil {
		p.t.Fatalf("kalam %v: %v\n%s\n%s", args, err, out, p.lastFiles())
	}
}

func (p *project) files() []string {
	return must(filepath.Glob(filepath.Join(p.dir, "migrations", "*.sql")))(p.t)
}

func (p *project) lastFiles() (text string) {
	files := p.files()
	for _, path := range files[max(len(files)-2, 0):] {
		text += filepath.Base(path) + ":\n" + string(must(os.ReadFile(path))(p.t))
	}
	return text
}

func (p *project) save(name, text string) {
	check(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
}

// diff generates a migration, and returns its path, or "" if nothing has changed.
func (p *project) diff(name string, v version, renames []schemadiff.Rename, fill string) string {
	p.t.Helper()
	p.save("schema.sql", v.text(p.t))
	p.save("fill.sql", fill)
	check(p.t, os.RemoveAll(filepath.Join(p.dir, ".kalam"))) // each branch has its own clone
	args, before := []string{"migrate", "diff", name, "--allow-drop"}, len(p.files())
	for _, r := range renames {
		args = append(args, "--rename", r.String())
	}
	if p.kalam(args...); len(p.files()) == before {
		return ""
	}
	return p.files()[before]
}

// editNames is edit, without the renames of what the schema lacks before or after it.
func (p *project) editNames(v version) []schemadiff.Rename {
	from := load(p.t, p.scratch, v.text(p.t))
	key := v.choices["id"]
	renames := v.edit()
	if key%2 == 1 { // a narrower type for a referenced key is refused
		v.choices["id"] = key
	}
	return must(schemadiff.Compare(from, load(p.t, p.scratch, v.text(p.t)), renames))(p.t).Renamed
}

func (p *project) releaseTwoBranches() {
	base, ours, theirs := p.released, p.released.clone(), p.released.clone()
	ourRenames := p.editNames(ours)
	ourFile := p.diff("ours", ours, ourRenames, ours.editLedger())
	if ourFile != "" {
		check(p.t, os.Rename(ourFile, ourFile+".bak"))
	}
	theirRenames := p.editNames(theirs)
	p.diff("theirs", theirs, theirRenames, "")
	p.release(theirs)

	merge(ours.choices, base.choices, theirs.choices)
	merge(ours.names, base.names, theirs.names)
	if ourFile == "" {
		return
	}
	check(p.t, os.Rename(ourFile+".bak", ourFile))
	p.save("schema.sql", ours.text(p.t))
	p.kalam("migrate", "rebase", "--allow-drop", ourFile)
	p.release(ours)
}

// release applies the pending file under traffic, and checks the schema, the rows and the refused writes.
func (p *project) release(next version) {
	t := p.t
	stop := p.app.start(p.released, next, connect(t, p.nodes[0].URL))
	var out []byte
	for faults, flags := next.rand.IntN(3), []string(nil); ; faults-- {
		var err error
		disturbed := faults > 0 || flags == nil && bytes.Contains(out, []byte("continues there"))
		if out, err = p.migrate(faults > 0, flags); err == nil {
			break
		}
		// A server that died between a definition and the record of its request id can't tell that it has made it.
		if flags = nil; bytes.Contains(out, []byte("--assume applied")) {
			flags = []string{"--assume", "applied"}
			p.assumptions++
		} else if !disturbed || faults < -2 {
			t.Fatalf("kalam migrate: %v\n%s\n%s", err, out, p.lastFiles())
		}
	}
	stop()
	p.released = next
	p.writes = p.app.sent

	problems := p.app.problems()
	actual := must(schemadiff.Read(t.Context(), p.root))(t)
	problems = append(problems, schemadiff.Differences(load(t, p.scratch, next.text(t)), actual)...)
	problems = append(problems, actual.Closed()...)
	for sql, want := range map[string]string{
		`SELECT <posts.id>, <posts.title> FROM app."ana".<posts> ORDER BY 1`:                            lines(p.app.posts),
		fmt.Sprintf(`SELECT id, note%d FROM app."ana".ledger ORDER BY 1`, next.Note):                    lines(p.app.notes),
		fmt.Sprintf(`SELECT COUNT(*) FROM app.*.ledger WHERE note%d = 'idle'`, next.Note):               "20|\n",
		fmt.Sprintf(`SELECT _owner, id, amount FROM app.*.ledger WHERE amount <> id + %d`, next.Offset): "",
	} {
		if got := query(t, p.root, next.named(sql)); got != want {
			problems = append(problems, fmt.Sprintf("%s gives\n%s\nwant\n%s", sql, got, want))
		}
	}
	if problems != nil {
		t.Fatalf("%s\n%s", strings.Join(problems, "\n"), p.lastFiles())
	}
}

func lines(values map[int]string) (text string) {
	for _, id := range slices.Sorted(maps.Keys(values)) {
		text += fmt.Sprintf("%d|%s|\n", id, values[id])
	}
	return text
}

// migrate runs kalam migrate. With kill, it kills that or a server after a random number of steps.
func (p *project) migrate(kill bool, flags []string) ([]byte, error) {
	progress := func() int {
		sum := strings.Trim(query(p.t, p.root, "SELECT SUM(revision) FROM kalam_migrate.history"), "|\n")
		return must(strconv.Atoi(sum))(p.t)
	}
	random := p.released.rand
	at, victim := progress()+1+random.IntN(1<<random.IntN(6)), random.IntN(2*len(p.nodes))
	var out bytes.Buffer
	cmd := p.command(append([]string{"migrate"}, flags...)...)
	cmd.Stdout, cmd.Stderr = &out, &out
	check(p.t, cmd.Start())
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	for kill && len(done) == 0 {
		if progress() < at {
			continue // each query is a round trip, so this does not spin
		}
		p.kills++
		if victim >= len(p.nodes) {
			_ = cmd.Process.Kill() // it may have ended
			break
		}
		p.nodes[victim].Kill()
		check(p.t, p.nodes[victim].Restart(p.t.Context()))
		p.settle()
		break
	}
	err := <-done
	return out.Bytes(), cmp.Or(err, p.t.Context().Err())
}
