package files_test

import (
	"bytes"
	"cmp"
	"fmt"
	"image"
	"image/png"
	"io"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	os.Exit(m.Run())
}

var root, alice, bob = enginetest.Root, enginetest.Alice, enginetest.Bob

func inGroup(id engine.Identity, group ident.GroupID) engine.Identity {
	id.Group = group
	return id
}

// linkFixture has the table app.notes, and the groups one and two with alice and bob as members.
type linkFixture struct{ *enginetest.Fixture }

func newLinkFixture(t *testing.T, o engine.Options) linkFixture {
	t.Helper()
	f := linkFixture{enginetest.New(t, t.TempDir(), o)}
	f.Run(root, "CREATE NAMESPACE app")
	f.Run(root, "CREATE TABLE app.notes (id INT PRIMARY KEY, photo FILE)")
	for _, group := range []string{"one", "two"} {
		f.Run(root, "CREATE GROUP '"+group+"'")
		f.Run(root, "ALTER GROUP '"+group+"' ADD MEMBER 'alice'")
		f.Run(root, "ALTER GROUP '"+group+"' ADD MEMBER 'bob'")
	}
	return f
}

// put stores a file and returns its id.
func (f linkFixture) put(id engine.Identity, path, content string) string {
	f.T.Helper()
	sent := files.Sent{Ref: files.Ref{Namespace: "app", Path: path}, Type: "text/plain"}
	stored, err := f.DB.Files().Put(f.T.Context(), id, sent, int64(len(content)), strings.NewReader(content))
	if err != nil {
		f.T.Fatal(err)
	}
	return stored.ID
}

func (f linkFixture) open(link string) (*files.Reader, error) {
	f.T.Helper()
	u, err := url.Parse(link)
	if err != nil {
		f.T.Fatal(err)
	}
	_, r, err := f.DB.Files().OpenLink(f.T.Context(), strings.TrimPrefix(u.Path, files.LinkPath), u.Query().Get(files.LinkToken))
	return r, err
}

// wantContents compares what the links serve with want. A link that fails gives its error code.
func (f linkFixture) wantContents(want, links string) {
	f.T.Helper()
	var got []string
	for link := range strings.FieldsSeq(links) {
		if link == "NULL" {
			got = append(got, link)
			continue
		}
		r, err := f.open(link)
		if err != nil {
			got = append(got, string(fault.CodeOf(err)))
			continue
		}
		content, err := io.ReadAll(r)
		if err != nil {
			f.T.Fatal(err)
		}
		got = append(got, string(content))
	}
	if strings.Join(got, " ") != want {
		f.T.Errorf("the links serve %q, want %q", got, want)
	}
}

// links returns all values of a result, separated by spaces.
func (f linkFixture) links(id engine.Identity, sql string, params ...any) string {
	f.T.Helper()
	var links []string
	for _, row := range f.Run(id, sql, params...).Rows {
		for _, v := range row {
			links = append(links, cmp.Or(v.Str(), "NULL"))
		}
	}
	return strings.Join(links, " ")
}

func (f linkFixture) link(id engine.Identity, file string) string {
	f.T.Helper()
	return f.links(id, "SELECT FILE_URL($1)", file)
}

func TestFileURL_findsTheOwner(t *testing.T) {
	t.Parallel()
	f := newLinkFixture(t, engine.Options{})
	own, foreign := f.put(alice, "a", "own"), f.put(bob, "a", "foreign")
	one, two := f.put(inGroup(bob, "one"), "a", "one"), f.put(inGroup(bob, "two"), "a", "two")
	f.wantContents("own NULL", f.links(alice, "INSERT INTO app.notes VALUES (1, $1), (2, NULL) RETURNING FILE_URL(photo)", own))
	f.Run(bob, `INSERT INTO app."one".notes VALUES (1, $1)`, one)
	f.Run(bob, `INSERT INTO app."two".notes VALUES (1, $1)`, two)
	check := func() {
		for sql, want := range map[string]string{
			"SELECT FILE_URL(photo) FROM app.notes":                                               "own NULL",
			"SELECT FILE_URL(id, 60) FROM app.user_files":                                         "own",
			"SELECT FILE_URL(NULL), FILE_URL('" + own + "', NULL), FILE_URL('" + own + "')":       "NULL NULL own",
			`SELECT FILE_URL(photo) FROM app."two".notes`:                                         "two",
			"EXECUTE IN GROUP 'one' (SELECT FILE_URL('" + one + "'))":                             "one",
			"SELECT FILE_URL(photo) FROM app.groups.notes ORDER BY _owner DESC":                   "two one",
			"SELECT FILE_URL(id) FROM app.groups.user_files ORDER BY _owner LIMIT 1":              "one",
			"SELECT FILE_URL(photo) FROM app.groups.notes GROUP BY photo ORDER BY photo":          "one two",
			"SELECT FILE_URL(MAX(photo)) FROM app.groups.notes GROUP BY _owner ORDER BY _owner":   "one two",
			"SELECT MAX(FILE_URL(photo)) FROM app.groups.notes GROUP BY _owner ORDER BY _owner":   "one two",
			"SELECT (SELECT FILE_URL(n.photo)) FROM app.groups.notes n ORDER BY _owner":           "one two",
			"SELECT FILE_URL(p) FROM (SELECT photo AS p FROM app.groups.notes) d ORDER BY p DESC": "two one",
			"SELECT FILE_URL(n.photo), FILE_URL(g.photo) FROM app.notes n LEFT JOIN app.groups.notes g ON g.id = n.id " +
				"ORDER BY n.id, g._owner": "own one own two NULL NULL",
			`WITH p AS (SELECT photo FROM app.notes WHERE id = 1 UNION SELECT photo FROM app."two".notes) ` +
				"SELECT FILE_URL(photo) FROM p ORDER BY photo": "own two",
		} {
			t.Log(sql)
			f.wantContents(want, f.links(alice, sql))
			if !strings.HasPrefix(sql, "EXECUTE") {
				f.Run(alice, "EXPLAIN "+sql)
			}
		}
	}
	check()
	f.RunJob("FLUSH TABLE app.user_files", "completed")
	f.RunJob("FLUSH TABLE app.notes", "completed")
	check()

	f.wantContents("foreign", f.links(bob, "SELECT FILE_URL(id, 60) FROM app.user_files")) // the plan is alice's
	f.wantContents("own", f.links(root, `SELECT FILE_URL(photo) FROM app."alice".notes WHERE id = 1`))
	actingRoot := root
	actingRoot.As = "alice"
	f.wantContents("own", f.link(actingRoot, own))
	for _, id := range []string{foreign, one, "", "nothing"} {
		_ = f.Fails(alice, fault.FileNotFound, "SELECT FILE_URL($1)", id)
	}
	_ = f.Fails(alice, fault.FileNotFound, "SELECT FILE_URL($1) FROM app.groups.notes", foreign)
	_ = f.Fails(engine.Identity{Caller: "eve", Role: alice.Role, Group: "one"}, fault.GroupNotFound, "SELECT FILE_URL($1)", one)
}

func TestFileURL_ofOtherOwners(t *testing.T) {
	t.Parallel()
	f := newLinkFixture(t, engine.Options{})
	f.Run(root, "ALTER TABLE app.notes SET (READERS = 'users')")
	f.Run(bob, "INSERT INTO app.notes VALUES (1, $1)", f.put(bob, "a", "avatar"))
	f.Run(inGroup(bob, "one"), "INSERT INTO app.notes VALUES (1, $1)", f.put(inGroup(bob, "one"), "a", "one"))
	private := f.put(bob, "b", "private")
	var links string
	for _, table := range []string{`app."bob".notes`, "app.*.notes", "app.@members.notes"} {
		links += " " + f.links(inGroup(alice, "one"), "SELECT FILE_URL(photo) FROM "+table)
	}
	f.wantContents("avatar avatar avatar", links)
	f.wantContents("avatar one", f.links(root, "SELECT FILE_URL(photo) FROM app.*.notes ORDER BY _owner"))
	f.wantContents("FILE_NOT_FOUND", f.links(alice, `SELECT FILE_URL($1) FROM app."bob".notes`, private))
	f.Run(bob, "UPDATE app.notes SET photo = NULL")
	f.wantContents("FILE_NOT_FOUND FILE_NOT_FOUND FILE_NOT_FOUND", links)
}

func TestFileURL_isRefusedWhereItWouldBeStale(t *testing.T) {
	t.Parallel()
	f := newLinkFixture(t, engine.Options{})
	for _, sql := range []string{
		"CREATE TABLE app.t (id INT PRIMARY KEY, photo FILE, CHECK (FILE_URL(photo) <> ''))",
		"CREATE TABLE app.t (id INT PRIMARY KEY, link TEXT DEFAULT FILE_URL('x'))",
	} {
		if _, err := f.DB.Query(t.Context(), root, sql); err == nil || fault.Is(err, fault.Internal) {
			t.Errorf("%s: %v", sql, err)
		}
	}
	_, err := f.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: "SELECT id, FILE_URL(photo) FROM app.notes"})
	if !fault.Is(err, fault.LiveUnsupportedQuery) || !strings.Contains(err.Error(), "links expire") {
		t.Errorf("a live query: %v", err)
	}
}

func TestLink_expires(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Now())
	f := newLinkFixture(t, engine.Options{Now: now})
	id := f.put(alice, "a", "x")
	links := f.links(alice, "SELECT FILE_URL($1, 1), FILE_URL($1), FILE_URL($1, 604800)", id)
	f.wantContents("x x x", links)
	move(time.Hour - time.Second)
	f.wantContents("TOKEN_EXPIRED x x", links)
	move(time.Second)
	f.wantContents("TOKEN_EXPIRED TOKEN_EXPIRED x", links)
	move(167 * time.Hour)
	f.wantContents("TOKEN_EXPIRED TOKEN_EXPIRED TOKEN_EXPIRED", links)
	for _, seconds := range []int64{0, -1, 604801, 1 << 62} {
		_ = f.Fails(alice, fault.ValueOutOfRange, "SELECT FILE_URL($1, $2)", id, seconds)
	}
	f.wantContents("x x", f.links(alice, "SELECT FILE_URL($1, '60'), FILE_URL($1, 60.0)", id))
	_ = f.Fails(alice, fault.TypeMismatch, "SELECT FILE_URL($1, '1h')", id)
	_ = f.Fails(alice, fault.TypeMismatch, "SELECT FILE_URL($1, $2)", id, "7 days")
}

func TestLink_followsTheSecretsOfTokens(t *testing.T) {
	t.Parallel()
	f := newLinkFixture(t, engine.Options{})
	restart := func(secret string, former ...string) {
		f.Close()
		f.Opts.JWTSecret, f.Opts.FormerJWTSecrets = secret, former
		f.Open()
	}
	id := f.put(alice, "a", "x")
	generated := f.link(alice, id)
	restart("")
	f.wantContents("x", generated)
	first, second := strings.Repeat("1", 32), strings.Repeat("2", 32)
	restart(first)
	old := f.link(alice, id)
	restart(second, first)
	both := old + " " + f.link(alice, id)
	f.wantContents("x x", both)
	restart(second)
	f.wantContents("PERMISSION_DENIED x", both)
}

func TestLink_endsWithTheFileAndWithAccess(t *testing.T) {
	t.Parallel()
	f := newLinkFixture(t, engine.Options{})
	link := f.link(alice, f.put(alice, "a", "first"))
	f.put(alice, "a", "second")
	f.wantContents("second", link)
	f.Run(alice, "DELETE FROM app.user_files")
	f.put(alice, "a", "second")
	f.wantContents("FILE_NOT_FOUND", link)

	shared := f.put(inGroup(alice, "one"), "a", "x")
	links := f.link(inGroup(alice, "one"), shared) + " " + f.link(inGroup(bob, "one"), shared)
	f.Run(root, "ALTER GROUP 'one' DROP MEMBER 'bob'")
	f.wantContents("x GROUP_NOT_FOUND", links)

	carol := engine.Identity{Caller: "carol", Role: alice.Role}
	f.Run(root, "CREATE USER 'carol' WITH PASSWORD 'long enough' ROLE user")
	id := f.put(carol, "a", "x")
	link = f.link(carol, id)
	byRoot := f.links(root, `SELECT FILE_URL(id) FROM app."carol".user_files`)
	f.Run(root, "ALTER USER 'carol' SET PASSWORD 'another password'")
	f.wantContents("PERMISSION_DENIED x", link+" "+byRoot)
	f.Run(root, "DROP USER 'carol'")
	f.wantContents("PERMISSION_DENIED USER_NOT_FOUND", link+" "+byRoot)

	f.Run(root, "CREATE USER 'worker' WITH API KEY ROLE service")
	link = f.links(engine.Identity{Caller: "worker", Role: enginetest.Service.Role}, `SELECT FILE_URL(id) FROM app."alice".user_files`)
	f.wantContents("second", link)
	f.Run(root, "DROP USER 'worker'")
	f.Run(root, "CREATE USER 'worker' WITH API KEY ROLE service")
	f.wantContents("PERMISSION_DENIED", link)

	f.Run(root, "DROP NAMESPACE app CASCADE")
	f.wantContents("FILE_NOT_FOUND FILE_NOT_FOUND", links)
}

func TestThumbnail_leavesNothingAfterADeleteOrAnErasure(t *testing.T) {
	t.Parallel()
	f := newLinkFixture(t, engine.Options{})
	f.Run(root, "CREATE USER 'alice' WITH PASSWORD 'long enough' ROLE user")
	var content bytes.Buffer
	if err := png.Encode(&content, image.NewGray(image.Rect(0, 0, 100, 100))); err != nil {
		t.Fatal(err)
	}
	for _, remove := range []func(){
		func() {
			f.Run(alice, "DELETE FROM app.user_files")
			if err := f.DB.Files().Sweep(t.Context()); err != nil {
				t.Fatal(err)
			}
		},
		func() { f.Run(root, "ERASE USER 'alice'") },
	} {
		r, err := f.open(f.link(alice, f.put(alice, "a.png", content.String())))
		if err != nil {
			t.Fatal(err)
		}
		_, release, err := r.Thumbnail(64)
		if err != nil {
			t.Fatal(err)
		}
		if release(); f.DB.Files().CachedThumbnailBytes() == 0 {
			t.Fatal("the thumbnail is not cached")
		}
		remove()
		testkit.Eventually(t, "the cache is empty", func() bool { return f.DB.Files().CachedThumbnailBytes() == 0 })
	}
}

func TestLink_ofADefinersProcedure(t *testing.T) {
	t.Parallel()
	f := newLinkFixture(t, engine.Options{})
	f.Run(root, "CREATE GROUP 'shop'; CREATE USER 'admin' ROLE dba")
	for name, owner := range map[string]engine.Identity{
		"own": alice, "bob": bob, "one": inGroup(bob, "one"), "two": inGroup(bob, "two"), "shop": inGroup(root, "shop"),
	} {
		f.Run(owner, "INSERT INTO app.notes VALUES (1, $1)", f.put(owner, "a", name))
	}
	f.Run(root, "REVOKE SELECT ON app.user_files FROM user, writer")
	admin := engine.Identity{Caller: "admin", Role: ident.RoleDBA}
	tables := []string{`app."alice".notes`, "app.notes", `app."two".notes`, `app."bob".notes`, `app."shop".notes`}
	for i, table := range tables {
		f.Run(admin, fmt.Sprintf("CREATE PROCEDURE app.p%d() DO (SELECT FILE_URL(photo) FROM %s)", i, table))
		f.Run(admin, fmt.Sprintf("GRANT EXECUTE ON PROCEDURE app.p%d TO writer", i))
	}
	call := func(caller engine.Identity) (links string) {
		for i := range tables {
			links += " " + f.links(inGroup(caller, "one"), fmt.Sprintf("CALL app.p%d()", i))
		}
		return links
	}
	f.Run(admin, "CREATE PROCEDURE app.everyone() DO (SELECT FILE_URL(photo) FROM app.*.notes WHERE _owner = 'one')")
	f.wantContents("one", f.links(inGroup(root, "one"), "CALL app.everyone()"))
	forAlice := enginetest.Service
	forAlice.As = "alice"
	all := []string{call(alice), call(forAlice)}
	want := func(contents string) {
		t.Helper()
		for _, links := range all {
			f.wantContents(contents, links)
		}
	}
	want("own one two bob shop")
	f.Run(root, "ALTER GROUP 'one' DROP MEMBER 'alice'; ALTER GROUP 'two' DROP MEMBER 'alice'")
	want("own GROUP_NOT_FOUND GROUP_NOT_FOUND bob shop")

	for _, change := range []string{"ALTER USER 'admin' SET ROLE service", "DROP USER 'admin'"} {
		all = []string{call(bob)}
		want("own one two bob shop")
		f.Run(root, change)
		want(strings.TrimSpace(strings.Repeat("PERMISSION_DENIED ", len(tables))))
	}
}

func TestFileURL_needsSelectOnTheFiles(t *testing.T) {
	t.Parallel()
	f := newLinkFixture(t, engine.Options{})
	f.Run(root, "CREATE TABLE app.profiles (id INT PRIMARY KEY, photo FILE) WITH (READERS = 'users')")
	for _, owner := range []engine.Identity{alice, bob, inGroup(bob, "one")} {
		f.Run(owner, "INSERT INTO app.notes VALUES (1, $1)", f.put(owner, "a", "private"))
		f.Run(owner, "INSERT INTO app.profiles VALUES (1, $1)", f.put(owner, "b", string(owner.Caller)))
	}
	earlier := f.links(alice, "SELECT FILE_URL(photo) FROM app.notes")
	f.Run(root, "REVOKE SELECT ON app.user_files FROM user, writer")
	f.wantContents("PERMISSION_DENIED", earlier)
	for _, table := range []string{"app.notes", "app.groups.notes", `app."one".profiles`, "(SELECT photo FROM app.notes) d"} {
		_ = f.Fails(alice, fault.PermissionDenied, "SELECT FILE_URL(photo) FROM "+table)
	}
	f.wantContents("alice bob", f.links(alice, "SELECT FILE_URL(photo) FROM app.*.profiles ORDER BY _owner"))
	f.wantContents("private", f.links(root, `SELECT FILE_URL(photo) FROM app."alice".notes`))
}
