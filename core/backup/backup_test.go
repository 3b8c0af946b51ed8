package backup_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/check"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/store/storetest"
)

var root = engine.Identity{Caller: "root", Role: ident.RoleDBA}

func user(id string) engine.Identity {
	return engine.Identity{Caller: ident.UserID(id), Role: ident.RoleUser}
}

// server is a database, and a folder in which it has its backups.
type server struct {
	*engine.Engine
	t *testing.T
}

func start(t *testing.T, place string, o engine.Options) *server {
	t.Helper()
	o.RootPassword = "root-password"
	db, err := enginetest.Open(t.TempDir(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	s := &server{db, t}
	s.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+place+"')")
	return s
}

func (s *server) run(id engine.Identity, sql string) engine.Table {
	s.t.Helper()
	got, err := s.Query(s.t.Context(), id, sql)
	if err != nil {
		s.t.Fatalf("%s: %v", sql, err)
	}
	return got
}

// job runs a statement that starts a job, whose id is the last column, and waits for that. It
// returns the first column and the job's message.
func (s *server) job(sql string) (id, message string) {
	s.t.Helper()
	row := s.run(root, sql).Rows[0]
	job := row[len(row)-1].Str()
	s.run(root, "WAIT FOR JOB '"+job+"'")
	got := s.run(root, "SELECT status, message, error FROM system.jobs WHERE job_id = '"+job+"'").Rows[0]
	if got[0].Str() != "completed" || strings.Contains(got[1].Text(), "unknown kind") {
		s.t.Fatalf("%s: job %s: %s, %s", sql, got[0].Str(), got[1].Text(), got[2].Text())
	}
	return row[0].Str(), got[1].Text()
}

// all returns what the namespace has, as text: rows of tables by owner, with their seqs.
func (s *server) all(ns string) string {
	s.t.Helper()
	var b strings.Builder
	for _, q := range []struct {
		id  engine.Identity
		sql string
	}{
		{user("alice"), "SELECT *, _seq FROM %s.messages ORDER BY id"},
		{user("bob"), "SELECT *, _seq FROM %s.messages ORDER BY id"},
		{user("alice"), "SELECT *, _seq FROM %s.`room`.messages ORDER BY id"},
		{user("alice"), "SELECT id, tag FROM %s.messages WHERE tag >= 'a' ORDER BY tag, id"},
		{root, "SELECT *, _seq FROM %s.rooms ORDER BY id"},
	} {
		sql := fmt.Sprintf(q.sql, ns)
		fmt.Fprintf(&b, "%s: %s\n", q.id.Caller, strings.ReplaceAll(q.sql, "%s.", ""))
		for _, r := range s.run(q.id, sql).Rows {
			for _, v := range r {
				fmt.Fprintf(&b, "%s|", v.Text())
			}
			b.WriteByte('\n')
		}
	}
	return b.String()
}

func (s *server) schema() {
	s.run(root, "CREATE NAMESPACE chat")
	s.run(root, "CREATE TABLE chat.messages (id BIGINT PRIMARY KEY, body TEXT, tag TEXT, n INT, "+
		"UNIQUE INDEX one (n), INDEX by_tag (tag))")
	s.run(root, "CREATE SHARED TABLE chat.rooms (id INT PRIMARY KEY, name TEXT) WITH (ACCESS = 'public')")
	s.run(root, "CREATE USER 'alice' WITH PASSWORD 'alice-password'")
	s.run(root, "CREATE USER 'bob' WITH PASSWORD 'bob-password'")
	s.run(root, "CREATE GROUP 'room'")
	s.run(root, "ALTER GROUP 'room' ADD MEMBER 'alice' ROLE admin")
}

// change makes some changes of all kinds.
func (s *server) change(r *rand.Rand, n int) {
	for range n {
		id := r.IntN(60)
		who, table := user([]string{"alice", "bob"}[r.IntN(2)]), "chat.messages"
		if who.Caller == "alice" && r.IntN(3) == 0 {
			table = "chat.`room`.messages"
		}
		var sql string
		switch r.IntN(12) {
		case 0, 1, 2, 3:
			sql = fmt.Sprintf("REPLACE INTO %s (id, body, tag, n) VALUES (%d, 'text %d', '%c', %d)", table, id, r.IntN(1000),
				'a'+rune(r.IntN(4)), id)
		case 4, 5:
			sql = fmt.Sprintf("UPDATE %s SET tag = '%c', body = 'new' WHERE id = %d", table,
				'a'+rune(r.IntN(4)), id)
		case 6, 7:
			sql = fmt.Sprintf("UPDATE %s SET body = CONCAT(body, ' more') WHERE id = %d", table, id)
		case 8, 9:
			sql = fmt.Sprintf("DELETE FROM %s WHERE id = %d", table, id)
		case 10:
			who, sql = root, fmt.Sprintf("REPLACE INTO chat.rooms VALUES (%d, 'room %d')", id, r.IntN(9))
		case 11:
			if r.IntN(5) > 0 {
				continue
			}
			who, sql = root, "FLUSH TABLE chat.messages"
		}
		s.run(who, sql)
	}
}

// put stores a file of alice.
func (s *server) put(path, content string) {
	s.t.Helper()
	_, err := s.Files().Put(s.t.Context(), user("alice"), files.Sent{
		Ref: files.Ref{Namespace: "chat", Path: path}, Type: "image/png",
	}, -1, strings.NewReader(content))
	if err != nil {
		s.t.Fatal(err)
	}
}

// check has the server look whether a table is whole.
func (s *server) check(table string) {
	s.t.Helper()
	for _, row := range s.run(root, "CHECK TABLE "+table).Rows {
		if status := row[4].Str(); status != check.OK {
			s.t.Errorf("CHECK TABLE %s: %s %s", table, status, row[5].Text())
		}
	}
}

// TestBackup_database takes a database into an empty server, from a full backup and increments, with
// all that it has.
func TestBackup_database(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	for _, key := range []string{"", "a key that nobody guesses"} {
		t.Run("key "+key, func(t *testing.T) {
			place := place + "/" + fmt.Sprint(len(key))
			r := storetest.Seed(t)
			o := engine.Options{Backups: backup.Options{Key: key}}
			s := start(t, place, o)
			s.schema()
			s.change(r, 200)
			const text = "a picture that is long enough to be read again"
			put := func(path string) { s.put(path, text+path) }
			put("1.png")
			full, _ := s.job("BACKUP DATABASE TO STORAGE 'safe'")
			s.change(r, 100)
			s.run(root, "ALTER TABLE chat.messages ADD COLUMN extra TEXT DEFAULT 'x'")
			s.change(r, 100)
			put("2.png")
			next, message := s.job("BACKUP DATABASE TO STORAGE 'safe' INCREMENTAL")
			if !strings.HasPrefix(message, "incremental") {
				t.Errorf("the second backup: %s", message)
			}
			if _, err := s.Query(t.Context(), root, "DROP BACKUP '"+full+"'"); !fault.Is(err, fault.InUse) {
				t.Errorf("dropping what %s goes on from: %v", next, err)
			}
			want := s.all("chat")

			other := start(t, place, o)
			_, message = other.job("RESTORE DATABASE FROM STORAGE 'safe' VERIFY ONLY")
			if !strings.Contains(message, "each part matches its digest") {
				t.Errorf("the trial: %s", message)
			}
			other.job("RESTORE DATABASE FROM STORAGE 'safe'")
			if got := other.all("chat"); got != want {
				t.Errorf("restored:\n%s\nwant:\n%s", got, want)
			}
			for _, table := range []string{"messages", "rooms", "user_files"} {
				other.check("chat." + table)
			}
			for _, path := range []string{"1.png", "2.png"} {
				_, from, err := other.Files().Open(t.Context(), user("alice"),
					files.Ref{Namespace: "chat", Path: path})
				if err != nil {
					t.Fatal(err)
				}
				if got, err := io.ReadAll(from); err != nil || string(got) != text+path {
					t.Errorf("the file %s: %q, %v", path, got, err)
				}
			}
			if _, err := other.Auth().Login(t.Context(), "bob", "bob-password"); err != nil {
				t.Errorf("a restored account: %v", err)
			}
			other.change(r, 50) // which finds its indexes whole
			if key != "" {
				none := start(t, place, engine.Options{})
				_, err := none.Query(t.Context(), root, "RESTORE DATABASE FROM STORAGE 'safe'")
				if !fault.Is(err, fault.InvalidParameter) || !strings.Contains(err.Error(), "backup.key") {
					t.Errorf("without the key: %v", err)
				}
			}
		})
	}
}

// TestBackup_moments restores to moments between changes, some in the middle of increments.
func TestBackup_moments(t *testing.T) {
	t.Parallel()
	r := storetest.Seed(t)
	s := start(t, t.TempDir(), engine.Options{})
	s.schema()
	s.change(r, 100)
	s.job("BACKUP NAMESPACE chat TO STORAGE 'safe' PATH 'a/b'")
	type moment struct {
		at   time.Time
		want string
	}
	var moments []moment
	for i := range 6 {
		s.change(r, 30)
		at := time.Now().UTC()
		moments = append(moments, moment{at, s.all("chat")})
		for !time.Now().After(at.Add(2 * time.Millisecond)) { // the next change has another time
		}
		if i%2 == 1 {
			s.job("BACKUP NAMESPACE chat TO STORAGE 'safe' PATH 'a/b' INCREMENTAL")
		}
	}
	for i, m := range moments {
		ns := fmt.Sprintf("chat%d", i)
		s.job("RESTORE NAMESPACE chat AS " + ns + " FROM STORAGE 'safe' PATH 'a/b' UNTIL '" +
			m.at.Format("2006-01-02 15:04:05.000000") + "'")
		if got := s.all(ns); got != m.want {
			t.Errorf("moment %d:\n%s\nwant:\n%s", i, got, m.want)
		}
		s.check(ns + ".messages")
	}
	for _, sql := range []string{"'2001-01-01'", "'2100-01-01'"} {
		_, err := s.Query(t.Context(), root, "RESTORE NAMESPACE chat AS x FROM STORAGE 'safe' PATH 'a/b' "+
			"UNTIL "+sql)
		if !fault.Is(err, fault.InvalidParameter) {
			t.Errorf("UNTIL %s: %v", sql, err)
		}
	}
}

// TestBackup_owner gives one user back what there was, while another goes on.
func TestBackup_owner(t *testing.T) {
	t.Parallel()
	r := storetest.Seed(t)
	s := start(t, t.TempDir(), engine.Options{})
	s.schema()
	s.change(r, 200)
	want := s.all("chat")
	s.job("BACKUP DATABASE TO STORAGE 'safe'")
	s.run(user("alice"), "DELETE FROM chat.messages WHERE id < 40")
	s.run(user("alice"), "INSERT INTO chat.messages (id, body) VALUES (1000, 'later')")
	s.run(user("bob"), "INSERT INTO chat.messages (id, body) VALUES (1000, 'of bob')")
	bob := s.run(user("bob"), "SELECT * FROM chat.messages ORDER BY id")
	_, message := s.job("RESTORE USER 'alice' FROM STORAGE 'safe'")
	if !strings.Contains(message, "is saved as export ") {
		t.Errorf("the restore: %s", message)
	}
	part := func(all, of string) string {
		_, all, _ = strings.Cut(all, of)
		all, _, _ = strings.Cut(all, "room")
		return stripSeqs(all)
	}
	if got := part(s.all("chat"), "alice: "); !strings.HasPrefix(got, part(want, "alice: ")[:40]) {
		t.Errorf("restored:\n%s\nwant:\n%s", got, part(want, "alice: "))
	}
	if got := s.run(user("bob"), "SELECT * FROM chat.messages ORDER BY id"); len(got.Rows) !=
		len(bob.Rows) {
		t.Errorf("what another user has: %d rows, there were %d", len(got.Rows), len(bob.Rows))
	}
	if got := s.run(user("alice"), "SELECT id FROM chat.messages WHERE id = 1000"); len(got.Rows) > 0 {
		t.Error("a row that was not there then is still there")
	}
}

// stripSeqs takes away the last value of each line.
func stripSeqs(s string) string {
	lines := strings.Split(s, "\n")
	for i, l := range lines {
		if at := strings.LastIndex(strings.TrimSuffix(l, "|"), "|"); at > 0 {
			lines[i] = l[:at]
		}
	}
	return strings.Join(lines, "\n")
}

// TestBackup_continuous loses nothing that was sent, and is one increment after a while.
func TestBackup_continuous(t *testing.T) {
	t.Parallel()
	r := storetest.Seed(t)
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.schema()
	id, _ := s.job("BACKUP DATABASE TO STORAGE 'safe' CONTINUOUS")
	for range 5 {
		s.change(r, 20)
		if err := s.Backups().Ship(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	want := s.all("chat")
	other := start(t, place, engine.Options{})
	other.job("RESTORE DATABASE FROM STORAGE 'safe'")
	if got := other.all("chat"); got != want {
		t.Errorf("restored:\n%s\nwant:\n%s", got, want)
	}
	s.run(root, "DROP BACKUP '"+id+"'")
	if got := s.run(root, "SHOW BACKUPS").Rows; len(got) > 0 {
		t.Errorf("SHOW BACKUPS after the last was dropped: %v", got)
	}
}

// TestBackup_replacedFile restores to a moment at which a file had a content that no backup has.
func TestBackup_replacedFile(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.schema()
	s.put("a.png", "first")
	s.job("BACKUP DATABASE TO STORAGE 'safe'")
	s.put("a.png", "second")
	s.put("b.png", "other")
	at := time.Now().UTC()
	for !time.Now().After(at.Add(2 * time.Millisecond)) { // what follows has another time
	}
	s.put("a.png", "third")
	if err := s.Files().Sweep(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.job("BACKUP DATABASE TO STORAGE 'safe' INCREMENTAL")
	_, message := s.job("RESTORE NAMESPACE chat AS then FROM STORAGE 'safe' UNTIL '" +
		at.Format("2006-01-02 15:04:05.000") + "'")
	if !strings.Contains(message, "files were not restored (1 in total)") {
		t.Errorf("the restore: %s", message)
	}
	got := s.run(user("alice"), "SELECT path FROM then.user_files")
	if len(got.Rows) != 1 || got.Rows[0][0].Str() != "b.png" {
		t.Errorf("files: %v", got.Rows)
	}
	_, message = s.job("RESTORE USER 'alice' FROM STORAGE 'safe' UNTIL '" + at.Format("2006-01-02 15:04:05.000") + "'")
	if !strings.Contains(message, "files were not restored (1 in total)") || !strings.Contains(message, "chat:a.png") {
		t.Errorf("the restore of the user: %s", message)
	}
	got = s.run(user("alice"), "SELECT path FROM chat.user_files")
	if len(got.Rows) != 1 || got.Rows[0][0].Str() != "b.png" {
		t.Errorf("the user's files: %v", got.Rows)
	}
}

// TestBackup_refusals is what is refused before a job begins.
func TestBackup_refusals(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.schema()
	s.job("BACKUP DATABASE TO STORAGE 'safe'")
	other := start(t, place, engine.Options{})
	for sql, code := range map[string]fault.Code{
		"BACKUP DATABASE TO STORAGE 'safe'":                                                 fault.InUse, // another database's are there
		"CREATE NAMESPACE x; CREATE TABLE x.t (id INT PRIMARY KEY) WITH (STORAGE = 'safe')": fault.InUse,
		"RESTORE DATABASE FROM STORAGE 'safe' PATH 'x'":                                     fault.NotFound,
		"RESTORE DATABASE FROM STORAGE 'none'":                                              fault.NotFound,
		"RESTORE NAMESPACE none FROM STORAGE 'safe'":                                        fault.NamespaceNotFound,
		"BACKUP DATABASE TO STORAGE 'safe' PATH 'a/../../b'":                                fault.InvalidParameter,
		"DROP BACKUP 'none'":                                                                fault.NotFound,
	} {
		if _, err := other.Query(t.Context(), root, sql); !fault.Is(err, code) {
			t.Errorf("%s: %v, want %s", sql, err, code)
		}
	}
	row := s.run(root, "RESTORE USER 'carol' FROM STORAGE 'safe'").Rows[0]
	s.run(root, "WAIT FOR JOB '"+row[0].Str()+"'")
	got := s.run(root, "SELECT status, error FROM system.jobs WHERE job_id = '"+row[0].Str()+"'").Rows[0]
	if got[0].Str() != "failed" || !strings.Contains(got[1].Text(), "no data for user carol") {
		t.Errorf("a user of whom there is nothing: %v", got)
	}
}

// TestBackup_severalInOnePath restores from the backup that has the most, not from the newest full
// one: a nightly backup lies beside a continuous one.
func TestBackup_severalInOnePath(t *testing.T) {
	t.Parallel()
	r := storetest.Seed(t)
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.schema()
	s.change(r, 50)
	s.job("BACKUP DATABASE TO STORAGE 'safe' CONTINUOUS")
	s.change(r, 50)
	s.job("BACKUP DATABASE TO STORAGE 'safe'")
	s.change(r, 50)
	middle, at := s.all("chat"), time.Now().UTC()
	for !time.Now().After(at.Add(2 * time.Millisecond)) { // the next change has another time
	}
	s.change(r, 50)
	if err := s.Backups().Ship(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := s.all("chat")

	other := start(t, place, engine.Options{})
	got := other.run(root, "SHOW BACKUPS IN STORAGE 'safe'").Rows
	if len(got) != 1 || got[0][0].Str() != "backups" || got[0][1].Str() != "database" {
		t.Errorf("SHOW BACKUPS IN STORAGE: %v", got)
	}
	other.job("RESTORE USER 'alice' FROM STORAGE 'safe' VERIFY ONLY")
	other.job("RESTORE NAMESPACE chat FROM STORAGE 'safe' VERIFY ONLY")
	other.job("RESTORE DATABASE FROM STORAGE 'safe'")
	if got := other.all("chat"); got != want {
		t.Errorf("restored:\n%s\nwant:\n%s", got, want)
	}
	other.job("RESTORE NAMESPACE chat AS middle FROM STORAGE 'safe' UNTIL '" +
		at.Format("2006-01-02 15:04:05.000000") + "'")
	if got := other.all("middle"); got != middle {
		t.Errorf("as of %s:\n%s\nwant:\n%s", at, got, middle)
	}
}
