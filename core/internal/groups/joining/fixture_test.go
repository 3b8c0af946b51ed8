package joining_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

var (
	root, service = enginetest.Root, enginetest.Service
	alice, bob    = enginetest.Alice, enginetest.Bob
	eve           = user("eve")
)

func user(id string) engine.Identity {
	return engine.Identity{Caller: ident.UserID(id), Role: ident.RoleUser}
}

func actingFor(id engine.Identity, u ident.UserID) engine.Identity {
	id.As = u
	return id
}

func in(id engine.Identity, group string) engine.Identity {
	id.Group = ident.GroupID(group)
	return id
}

type fixture struct{ *enginetest.Fixture }

// open returns a database with the table chat.m, and the group room whose admin is alice.
func open(t *testing.T, dir string, o engine.Options) fixture {
	t.Helper()
	if o.UserGroups = true; dir == "" {
		o.Storage = engine.Memory
	}
	f := fixture{enginetest.New(t, dir, o)}
	f.Run(root, `CREATE NAMESPACE chat;
		CREATE TABLE chat.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, body TEXT, sender TEXT) WITH (AUTHOR = 'sender');
		CREATE GROUP 'room' WITH (name = 'The room'); ALTER GROUP 'room' ADD MEMBER 'alice' ROLE admin`)
	return f
}

func inMemory(t *testing.T) fixture { return open(t, "", engine.Options{}) }

const (
	join  = "JOIN GROUP BY INVITE $1"
	write = "INSERT INTO chat.m (body) VALUES ('hello')"
)

// invite returns the token of a new invitation to room.
func (f fixture) invite(by engine.Identity, suffix string) string {
	f.T.Helper()
	return f.Rows(by, "CREATE INVITE FOR GROUP 'room' "+suffix)
}

func (f fixture) direct(by engine.Identity, peer string) string {
	f.T.Helper()
	return f.Rows(by, "OPEN DIRECT GROUP WITH $1", peer)
}

func (f fixture) wantMembers(group, want string) {
	f.T.Helper()
	got := f.Rows(root, "SELECT user_id, role FROM system.group_members WHERE group_id = $1", group)
	if got = strings.ReplaceAll(got, "\n", ", "); got != want {
		f.T.Errorf("the members of %s are %q, want %q", group, got, want)
	}
}

// job runs a statement whose last column is a job's id, and waits for the job to complete.
func (f fixture) job(by engine.Identity, sql string) (firstColumn string) {
	f.T.Helper()
	row := f.Run(by, sql).Rows[0]
	if r := f.Run(root, "WAIT FOR JOB '"+row[len(row)-1].Str()+"'").Rows[0]; r[2].Str() != "completed" {
		f.T.Fatalf("%s: the job is %s: %s", sql, r[2].Str(), r[12].Text())
	}
	return row[0].Str()
}

// send runs a statement under a request id, and returns the first value of its result.
func (f fixture) send(by engine.Identity, requestID, sql string) (first string) {
	f.T.Helper()
	err := f.DB.Execute(f.T.Context(), by, engine.Request{SQL: sql, RequestID: requestID}, func(r *engine.Result) error {
		table, err := r.Whole(f.T.Context())
		if len(table.Rows) > 0 {
			first = table.Rows[0][0].Str()
		}
		return err
	})
	if err != nil {
		f.T.Fatalf("%s: %v", sql, err)
	}
	return first
}
