package files_test

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
)

var (
	service  = engine.Identity{Caller: "backend", Role: ident.RoleService}
	groupOne = ident.GroupID("one").Owner()
)

func newCopyFixture(t *testing.T, limits files.Limits) historyFixture {
	t.Helper()
	f := newHistoryFixture(t, limits)
	f.Run(root, "CREATE USER 'backend' ROLE service")
	return f
}

func copyToGroup(file string) string {
	return "COPY FILE '" + file + "' IN app FROM USER 'alice' TO GROUP 'one'"
}

// copyOnce runs a COPY FILE with a request id, and returns the new id.
func (f historyFixture) copyOnce(requestID, sql string) (id string, err error) {
	req := engine.Request{SQL: sql, RequestID: requestID}
	err = f.DB.Execute(f.T.Context(), service, req, func(r *engine.Result) error {
		all, err := r.Whole(f.T.Context())
		if err == nil {
			id = all.Rows[0][0].Str()
		}
		return err
	})
	return id, err
}

func (f historyFixture) wantFile(owner engine.Identity, id, want string) {
	f.T.Helper()
	_, r, err := f.DB.Files().OpenByID(f.T.Context(), owner, "app", id)
	f.must(err)
	got, err := io.ReadAll(r.Verified())
	if f.must(err); string(got) != want {
		f.T.Errorf("file %s has %.40q, want %.40q", id, got, want)
	}
}

func TestCopyFile_betweenAllKindsOfOwners(t *testing.T) {
	f := newCopyFixture(t, files.Limits{})
	for _, content := range []string{"", "small", strings.Repeat("large", 1<<19)} {
		id := f.put(alice, "alice/photo.txt", content)
		for _, step := range []struct {
			from, fromID, to, toID string
			reader                 engine.Identity
		}{
			{"USER", "alice", "GROUP", "one", inGroup(bob, "one")},
			{"GROUP", "one", "GROUP", "two", inGroup(bob, "two")},
			{"GROUP", "two", "USER", "bob", bob},
			{"USER", "bob", "USER", "alice", alice},
			{"USER", "alice", "USER", "alice", alice},
		} {
			sql := fmt.Sprintf("COPY FILE $1 IN app FROM %s $2 TO %s $3", step.from, step.to)
			id = f.Rows(inGroup(service, "two"), sql, id, step.fromID, step.toID)
			f.wantFile(step.reader, id, content)
		}
	}
}

func TestCopyFile_outlivesItsSourceAndDoesNotNameIt(t *testing.T) {
	f := newCopyFixture(t, files.Limits{})
	sql := copyToGroup(f.put(alice, "alice/photo.txt", "content"))
	f.Run(alice, `UPDATE app.user_files SET metadata = '{"by": "alice"}'`)
	id, err := f.copyOnce("first", sql)
	f.must(err)
	f.Run(inGroup(service, "one"), "INSERT INTO app.notes VALUES (1, $1)", id)
	f.Complete("ERASE USER 'alice'")
	f.Close()
	f.Open()
	if again, err := f.copyOnce("first", sql); again != id || err != nil {
		t.Errorf("the retry returned %q, %v, want %q", again, err, id)
	}
	f.wantPhotos(inGroup(bob, "one"), "content")
	f.Want(inGroup(bob, "one"), "copies/"+id+"/photo.txt text/plain backend 1",
		"SELECT CONCAT_WS(' ', path, content_type, created_by, IF(metadata IS NULL, 1, 0)) FROM app.user_files")
	f.wantBytes("alice", 0)
	f.wantBytes(groupOne, 7)
}

func TestCopyFile_isMadeOncePerRequest(t *testing.T) {
	f := newCopyFixture(t, files.Limits{})
	sql := copyToGroup(f.put(alice, "a", "content"))
	ids := make([]string, 8)
	var wg sync.WaitGroup
	for i := range ids {
		wg.Go(func() {
			var err error
			if ids[i], err = f.copyOnce(fmt.Sprint("request-", i%4), sql); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for i, id := range ids[:4] {
		if id != ids[i+4] {
			t.Errorf("request %d returned %s and %s", i, id, ids[i+4])
		}
	}
	f.Want(inGroup(bob, "one"), "4", "SELECT COUNT(*) FROM app.user_files")
	f.wantBytes(groupOne, 7)

	f.Run(inGroup(service, "one"), "DELETE FROM app.user_files")
	if id, err := f.copyOnce("request-0", sql); id != ids[0] || err != nil {
		t.Errorf("the retry returned %q, %v, want %q", id, err, ids[0])
	}
	f.Want(inGroup(bob, "one"), "0", "SELECT COUNT(*) FROM app.user_files")
	if _, err := f.copyOnce("request-0", copyToGroup(f.put(alice, "b", "other"))); err == nil {
		t.Error("another statement was accepted with the same request id")
	}
}

func TestCopyFile_countsAgainstTheReceiversQuota(t *testing.T) {
	f := newCopyFixture(t, files.Limits{Quota: 10})
	const sql = "COPY FILE $1 IN app FROM USER 'alice' TO USER 'bob'"
	id := f.put(alice, "a", "content")
	f.put(bob, "b", "four")
	f.Fails(service, fault.QuotaExceeded, sql, id)
	f.wantBytes("bob", 4)
	f.Run(bob, "DELETE FROM app.user_files")
	f.Run(root, "ALTER TABLE app.user_files SET (HISTORY = 'none')")
	f.wantBytes("bob", 0)
	f.Run(service, sql, id)
	f.wantBytes("bob", 7)
	f.wantBytes("alice", 7)
}

func TestCopyFile_refusals(t *testing.T) {
	f := newCopyFixture(t, files.Limits{})
	id := f.put(alice, "a", "content")
	f.Run(root, "CREATE USER 'dana' ROLE dba; CREATE USER 'gone'; DROP USER 'gone'")
	sql, forAlice := copyToGroup(id), service
	forAlice.As = "alice"
	f.Fails(alice, fault.PermissionDenied, sql)
	f.Fails(forAlice, fault.PermissionDenied, sql)
	f.Fails(root, fault.PermissionDenied, "EXECUTE AS USER 'alice' ("+sql+")")
	f.Fails(root, fault.Unsupported, "BEGIN; "+sql+"; COMMIT")
	f.Fails(root, fault.Unsupported, "CREATE PROCEDURE app.p() DO ("+sql+")")
	if err := f.send(root, engine.Request{SQL: sql, DryRun: true}); !fault.Is(err, fault.Unsupported) {
		t.Errorf("a dry run returned %v", err)
	}
	for rest, code := range map[string]fault.Code{
		"app FROM USER 'alice' TO USER 'dana'":     fault.PermissionDenied,
		"app FROM USER 'dana' TO GROUP 'one'":      fault.PermissionDenied,
		"app FROM USER 'alice' TO USER 'gone'":     fault.UserNotFound,
		"app FROM USER 'gone' TO GROUP 'one'":      fault.UserNotFound,
		"app FROM USER 'alice' TO GROUP 'none'":    fault.GroupNotFound,
		"app FROM GROUP 'none' TO GROUP 'one'":     fault.GroupNotFound,
		"app FROM USER 'bob' TO GROUP 'one'":       fault.FileNotFound,
		"absent FROM USER 'alice' TO GROUP 'one'":  fault.NamespaceNotFound,
		"app FROM 'alice' TO 'one'":                fault.InvalidSQL,
		"app FROM USER 'alice' TO GROUP 'one' NOW": fault.InvalidSQL,
	} {
		f.Fails(service, code, "COPY FILE '"+id+"' IN "+rest)
	}
	f.Want(root, "1", "SELECT COUNT(*) FROM app.*.user_files")
	f.wantBytes(groupOne, 0)
}

func TestCopyFile_isNotBoundByTheOwnersRules(t *testing.T) {
	f := newCopyFixture(t, files.Limits{})
	id := f.put(alice, "a", "content")
	f.Run(root, "REVOKE ALL ON app.user_files FROM user")
	f.Fails(alice, fault.PermissionDenied, "SELECT * FROM app.user_files")
	f.Run(service, "COPY FILE $1 IN app FROM USER 'alice' TO USER 'bob'", id)
	f.wantBytes("bob", 7)
}

func TestCopyFile_isUndoneByItsLabel(t *testing.T) {
	f := newCopyFixture(t, files.Limits{})
	f.write(service, "turn", copyToGroup(f.put(alice, "a", "content")))
	f.Want(inGroup(bob, "one"), "1", "SELECT COUNT(*) FROM app.user_files")
	f.Run(inGroup(service, "one"), "UNDO CHANGES LABEL 'turn'")
	f.Want(inGroup(bob, "one"), "0", "SELECT COUNT(*) FROM app.user_files")
}
