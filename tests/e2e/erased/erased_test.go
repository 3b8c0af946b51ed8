package erased_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/receipt"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/e2e/erased"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

func TestMain(m *testing.M) {
	testkit.LimitParallel()
	testkit.Main(m)
}

// person is somebody who has something in each place, with a mark in all of it.
type person struct {
	t        *testing.T
	id, mark string
	root     *blackbox.Client
}

func (p *person) run(c *blackbox.Client, sql string, params ...any) *blackbox.Result {
	p.t.Helper()
	r, err := c.SQL(p.t.Context(), sql, params...)
	if err != nil {
		p.t.Fatalf("%s: %v", sql, err)
	}
	return r
}

func (p *person) job(column int, sql string) {
	p.t.Helper()
	row := p.run(p.root, sql).Strings()[0]
	done := p.run(p.root, "WAIT FOR JOB '"+row[column]+"'").Strings()[0]
	if done[2] != "completed" {
		p.t.Fatalf("%s: %v", sql, done)
	}
}

// live gives the person rows that are hot, cold, changed, deleted and appended to, a file, an export,
// a membership and rows of the audit log.
func (p *person) live() {
	p.t.Helper()
	p.run(p.root, "CREATE NAMESPACE a")
	p.run(p.root, "CREATE TABLE a.notes (id TEXT PRIMARY KEY, v TEXT, tag TEXT, INDEX (tag))")
	p.run(p.root, "CREATE USER '"+p.id+"' WITH PASSWORD 'a-good-password' ROLE user EMAIL '"+p.mark+"@example.com'")
	p.run(p.root, "CREATE GROUP 'room'")
	p.run(p.root, "ALTER GROUP 'room' ADD MEMBER '"+p.id+"' ROLE writer")
	own, other := p.root.WithUser(p.id), p.root.WithUser("other")
	p.run(p.root, "CREATE TABLE a.chat (id INT PRIMARY KEY, who TEXT, v TEXT, INDEX (who)) "+
		"WITH (AUTHOR = 'who')")
	for i := range 9 { // what is said in a group belongs to the group
		p.run(own, fmt.Sprintf(`INSERT INTO a."room".chat (id, v) VALUES (%d, 'hello')`, i))
	}
	for i := range 50 {
		p.run(own, "INSERT INTO a.notes VALUES ($1, $2, $3)", fmt.Sprint("n", i, p.mark), "text "+p.mark, p.mark)
		p.run(other, "INSERT INTO a.notes VALUES ($1, 'of another', 'x')", fmt.Sprint("n", i))
	}
	p.job(0, "FLUSH TABLE a.notes")
	p.run(own, `UPDATE a."room".chat SET v = 'changed' WHERE id < 2`)
	p.job(0, "FLUSH TABLE a.chat")
	p.run(own, `UPDATE a."room".chat SET v = 'changed' WHERE id < 4`)
	p.run(own, `DELETE FROM a."room".chat WHERE id > 6`)
	for i := range 10 {
		p.run(own, "UPDATE a.notes SET v = CONCAT(v, $1) WHERE id = $2", " and "+p.mark, fmt.Sprint("n", i, p.mark))
		p.run(own, "UPDATE a.notes SET v = $1 WHERE id = $2", "changed "+p.mark, fmt.Sprint("n", 10+i, p.mark))
		p.run(own, "DELETE FROM a.notes WHERE id = $1", fmt.Sprint("n", 20+i, p.mark))
		p.run(own, "INSERT INTO a.notes VALUES ($1, $2, 'hot')", fmt.Sprint("hot", i, p.mark), p.mark)
	}
	p.writeHistory(own)
	p.putFile(own, "", "letters/"+p.mark+".txt", "dear "+p.mark)
	p.putFile(own, "room", "photo.jpg", "a photo that stays with the group")
	p.job(1, "EXPORT USER DATA FOR '"+p.id+"'")
}

// writeHistory makes labelled changes of the person's own rows and of the group's.
func (p *person) writeHistory(own *blackbox.Client) {
	p.t.Helper()
	p.run(p.root, "CREATE TABLE a.tasks (id INT PRIMARY KEY, v TEXT) WITH (HISTORY = '30d')")
	for _, table := range []string{"a.tasks", "a.room.tasks"} {
		body := fmt.Sprintf(`{"label": %q, "sql": "INSERT INTO %s VALUES (1, 'a'); UPDATE %[2]s SET v = 'b'"}`,
			p.mark, table)
		a, err := own.Post(p.t.Context(), "/v1/api/sql", "application/json", strings.NewReader(body))
		if err != nil || a.Error != nil {
			p.t.Fatalf("%s: %+v, %v", body, a, err)
		}
	}
}

func (p *person) putFile(c *blackbox.Client, group, path, content string) {
	p.t.Helper()
	req, err := http.NewRequestWithContext(p.t.Context(), http.MethodPut, p.root.URL+"/v1/files/a/"+path,
		strings.NewReader(content))
	if err != nil {
		p.t.Fatal(err)
	}
	if req.Header = c.Header(); group != "" {
		req.Header.Set("X-Group-ID", group)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		p.t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		p.t.Fatalf("store a file: %s", resp.Status)
	}
}

// wait waits for the end of an erasure, and checks the receipt.
func (p *person) wait(erasure string) {
	p.t.Helper()
	var state []string
	testkit.Eventually(p.t, "the erasure to end", func() bool {
		r, err := p.root.SQL(p.t.Context(), "SELECT status, receipt FROM system.erasures WHERE id = '"+erasure+"'")
		if err != nil || len(r.Strings()) == 0 {
			return false
		}
		state = r.Strings()[0]
		return state[0] == "completed"
	})
	r, err := receipt.Check([]byte(state[1]))
	if err != nil {
		p.t.Fatalf("the receipt %s: %v", state[1], err)
	}
	for _, place := range r.Places {
		p.t.Logf("%+v", place)
	}
	said := p.run(p.root, `SELECT COUNT(*), COUNT(DISTINCT who), MIN(who) FROM a."room".chat`).Strings()[0]
	if said[0] != "7" || said[1] != "1" || !strings.HasPrefix(said[2], "erased-") {
		p.t.Errorf("the group has %q", said)
	}
}

func (p *person) find(dirs ...string) (all []string) {
	p.t.Helper()
	for _, dir := range dirs {
		found, err := erased.Find(p.t.Context(), dir, p.mark, p.id)
		if err != nil {
			p.t.Fatal(err)
		}
		all = append(all, found...)
	}
	return all
}

func newPerson(t *testing.T) *person {
	return &person{t: t, id: "person-" + rand.Text(), mark: rand.Text()}
}

func TestErase_server(t *testing.T) {
	t.Parallel()
	s, err := blackbox.Start(t.Context(), blackbox.Options{
		Binary: testkit.Binary(t, "kalamdb-server"), DataDir: t.TempDir() + "/data",
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Kill)
	p := newPerson(t)
	p.root = &blackbox.Client{URL: s.URL,
		Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)}
	p.live()
	stopped := func() []string {
		t.Helper()
		if err := s.Stop(); err != nil {
			t.Fatal(err)
		}
		return p.find(s.DataDir())
	}
	if before := stopped(); len(before) < 3 {
		t.Fatalf("it is in %q before", before)
	}
	if err := s.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	erasure := p.run(p.root, "ERASE USER '"+p.id+"'").Strings()[0][0]
	for range 3 { // as soon as it answers the job goes on
		s.Kill()
		if err := s.Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	p.wait(erasure)
	s.Kill() // as it is, without what a stop would tidy up
	if after := p.find(s.DataDir()); len(after) > 0 {
		t.Errorf("it is still in\n%s", strings.Join(after, "\n"))
	}
}

func TestErase_cluster(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 3, "storage.shards = 2")
	p := newPerson(t)
	p.root = c.Root(1)
	p.live()
	var dirs []string
	for _, n := range c.Nodes {
		dirs = append(dirs, n.DataDir())
	}
	if before := p.find(dirs...); len(before) < 3 {
		t.Fatalf("it is in %q before", before)
	}
	c.Node(3).Kill() // until it is back the job is tried again
	// That node may have been the leader, and only a request with an id is sent on to the next one.
	a, err := p.root.Do(t.Context(),
		blackbox.Request{SQL: "ERASE USER '" + p.id + "'", RequestID: "erase"})
	if err != nil || a.Error != nil {
		t.Fatalf("ERASE USER: %+v, %v", a, err)
	}
	erasure := a.Results[0].Strings()[0][0]
	testkit.Eventually(t, "the job to miss the node", func() bool {
		r, err := p.root.SQL(t.Context(), "SELECT error FROM system.jobs WHERE kind = 'erase'")
		return err == nil && len(r.Strings()) == 1 && r.Strings()[0][0] != "NULL"
	})
	c.Restart(3)
	p.wait(erasure)
	for _, n := range c.Nodes {
		n.Kill()
	}
	if after := p.find(dirs...); len(after) > 0 {
		t.Errorf("it is still in\n%s", strings.Join(after, "\n"))
	}
}
