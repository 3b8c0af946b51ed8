package engine_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store/object"
)

const storageRows = "SELECT id, type, uri, shared_tables_template, user_tables_template, " +
	"has_credentials, tables, users, status FROM system.storages"

// brokenS3 starts a server that drops every connection, and returns the URI of a bucket there.
func brokenS3(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		panic(http.ErrAbortHandler)
	}))
	t.Cleanup(server.Close)
	return "s3://bucket?endpoint=" + server.URL
}

func TestStorage_localIsThere(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	b.Want(root, "local filesystem "+dir+"/cold {namespace}/{table} {namespace}/{table}/{user} "+
		"false 0 0 unused", storageRows)
	out := b.Rows(root, "CHECK STORAGE local")
	if lines := strings.Split(out, "\n"); len(lines) != 4 || !strings.HasPrefix(lines[0], "write ok ") {
		t.Errorf("CHECK STORAGE gives %q", out)
	}
	b.Want(root, "local ok", "SELECT id, status FROM system.storages")
	for sql, code := range map[string]fault.Code{
		"DROP STORAGE local":                                      fault.Unsupported,
		"ALTER STORAGE local SET (uri = '/x')":                    fault.Unsupported,
		"CREATE STORAGE local TYPE s3 WITH (uri = 's3://bucket')": fault.AlreadyExists,
		"CREATE STORAGE LOCAL TYPE s3 WITH (uri = 's3://bucket')": fault.AlreadyExists,
	} {
		b.Fails(root, code, sql)
	}
	inMemory(t).Want(root, "local memory memory", "SELECT id, type, uri FROM system.storages")
}

// What an upload left that a crash has cut off is gone behind the next start.
func TestStorage_takesAwayUploadsThatWereCutOff(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	b.Run(root, "CHECK STORAGE local")
	b.Close()
	draft := filepath.Join(dir, "cold", ".kalamdb-draft-1-1")
	other := filepath.Join(dir, "cold", "notes.txt")
	for _, path := range []string{draft, other} {
		if err := os.WriteFile(path, []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	b.Open()
	testkit.Eventually(t, "the draft is gone", func() bool {
		_, err := os.Stat(draft)
		return os.IsNotExist(err)
	})
	if _, err := os.Stat(other); err != nil {
		t.Error(err)
	}
	b.Want(root, "local unused", "SELECT id, status FROM system.storages")
}

func TestStorage_life(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, filepath.Join(dir, "data"), engine.Options{RootPassword: "a password"})
	cold := filepath.Join(dir, "cold")
	b.Run(root, "CREATE STORAGE archive TYPE filesystem WITH (uri = 'file://"+cold+"', "+
		"shared_tables_template = 'shared/{table}', user_tables_template = '{user}/{table}')")
	want := "archive filesystem file://" + cold + " shared/{table} {user}/{table} false 0 0 ok"
	b.Close()
	b.Open()
	b.Want(root, strings.Replace(want, "ok", "unused", 1), storageRows+" WHERE id <> 'local'")
	b.Run(root, "CHECK STORAGE archive")
	b.Want(root, want, storageRows+" WHERE id = 'archive'")
	if got := b.Rows(root, "SHOW STORAGES"); !strings.HasPrefix(got, "local ") {
		t.Errorf("local is not first: %s", got)
	}
	b.Fails(root, fault.AlreadyExists, "CREATE STORAGE archive TYPE s3 WITH (uri = 's3://bucket')")
	b.Run(root, "CREATE STORAGE IF NOT EXISTS archive TYPE s3 WITH (uri = 's3://bucket')")

	b.Run(root, "ALTER STORAGE archive SET (user_tables_template = 'u/{table}/{user}')")
	b.Want(root, "u/{table}/{user}",
		"SELECT user_tables_template FROM system.storages WHERE id = 'archive'")
	b.Run(root, "DROP STORAGE archive")
	b.Fails(root, fault.NotFound, "DROP STORAGE archive")
	b.Fails(root, fault.NotFound, "CHECK STORAGE archive")
	b.Fails(root, fault.NotFound, "ALTER STORAGE archive SET (uri = '/x')")
	b.Run(root, "DROP STORAGE IF EXISTS archive")
	entries, err := os.ReadDir(cold)
	if err != nil || len(entries) != 0 {
		t.Errorf("a dropped storage that was never used has %v, %v", entries, err)
	}
}

func TestStorage_refuses(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, filepath.Join(dir, "data"), engine.Options{RootPassword: "a password"})
	b.Run(root, "CREATE STORAGE a TYPE filesystem WITH (uri = '"+dir+"/a')")
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for with, code := range map[string]fault.Code{
		"TYPE tape WITH (uri = '/x')":                                            fault.InvalidParameter,
		"TYPE filesystem WITH (uri = 'relative')":                                fault.InvalidParameter,
		"TYPE filesystem WITH (uri = '" + dir + "/data')":                        fault.InvalidParameter,
		"TYPE filesystem WITH (uri = '" + dir + "/data/cold/x')":                 fault.InvalidParameter,
		"TYPE filesystem WITH (uri = '" + dir + "')":                             fault.InvalidParameter,
		"TYPE filesystem WITH (uri = '" + dir + "/a')":                           fault.InUse,
		"TYPE filesystem WITH (uri = '" + dir + "/a/b')":                         fault.InUse,
		"TYPE filesystem WITH (uri = '" + file + "')":                            fault.StorageUnavailable,
		"TYPE filesystem WITH (uri = '" + dir + "/x', credentials = '{}')":       fault.InvalidParameter,
		"TYPE s3 WITH (uri = 's3://b')":                                          fault.InvalidParameter,
		"TYPE s3 WITH (uri = 's3://bucket', user_tables_template = '{table}')":   fault.InvalidParameter,
		"TYPE s3 WITH (uri = 's3://bucket', user_tables_template = '../{user}')": fault.InvalidParameter,
		"TYPE s3 WITH (uri = 's3://bucket', shared_tables_template = '{x}')":     fault.InvalidParameter,
		"TYPE s3 WITH (uri = 's3://bucket', shared_tables_template = '')":        fault.InvalidParameter,
		"TYPE s3 WITH (uri = 's3://bucket', colour = 'red')":                     fault.InvalidParameter,
		"TYPE s3 WITH (uri = 's3://bucket', uri = 's3://bucket')":                fault.InvalidParameter,
		"TYPE s3 WITH (credentials = '{}')":                                      fault.InvalidParameter,
		"TYPE s3 WITH ()":                                                        fault.InvalidParameter,
		"TYPE s3":                                                                fault.InvalidSQL,
		"WITH (uri = 's3://bucket')":                                             fault.InvalidSQL,
		"TYPE s3 WITH (uri 's3://bucket')":                                       fault.InvalidSQL,
		"TYPE s3 WITH (uri = 's3://bucket') x":                                   fault.InvalidSQL,
	} {
		b.Fails(root, code, "CREATE STORAGE x "+with)
	}
	b.Fails(root, fault.InvalidParameter, "CREATE STORAGE '../x' TYPE s3 WITH (uri = 's3://bucket')")
	b.Fails(root, fault.InvalidSQL, "ALTER STORAGE a SET ()")
	b.Fails(root, fault.InvalidParameter, "ALTER STORAGE a SET (uri = 's3://bucket')")
	b.Fails(root, fault.InvalidParameter, "ALTER STORAGE a SET (uri = '"+dir+"/data/x')")
	b.Want(root, "a\nlocal", "SELECT id FROM system.storages ORDER BY id")
}

// Nothing that anybody can look at has the credentials.
func TestStorage_credentialsAreHidden(t *testing.T) {
	t.Parallel()
	const secret = "a-secret-word"
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password", Objects: object.Options{
		Timeout: 100 * time.Millisecond, Attempts: 1}})
	with := `credentials = '{"access_key_id": "key", "secret_access_key": "` + secret + `"}'`
	out := b.Run(root, "CREATE STORAGE archive TYPE s3 WITH (uri = '"+brokenS3(t)+"', "+with+")")
	if !strings.Contains(out.Message, "currently unreachable") {
		t.Errorf("a storage that does not answer is told as %q", out.Message)
	}
	b.Want(root, "true", "SELECT has_credentials FROM system.storages WHERE id = 'archive'")
	var shown strings.Builder
	fmt.Fprintln(&shown, out.Message)
	for _, sql := range []string{
		"CREATE STORAGE x TYPE s3 WITH (" + with, "CREATE STORAGE x TYPE s3 " + with,
		"CREATE STORAGE x TYPE s3 WITH (" + strings.Replace(with, " = ", " ", 1) + ")",
		"CREATE STORAGE x TYPE s3 WITH ('" + secret + "')", "CREATE STORAGE x TYPE s3 WITH (uri = '" + secret + "')",
		"CREATE STORAGE x TYPE s3 WITH (uri = 's3://bucket', credentials = '" + secret + "')",
		"CREATE STORAGE x TYPE s3 WITH (uri = 's3://bucket', credentials = '" + secret + ")",
		"CREATE STORAGE x TYPE s3 WITH (uri = 's3://bucket') '" + secret + "'",
		"ALTER STORAGE archive SET (credentials = '" + secret + "')",
		"ALTER STORAGE archive SET (credentials '" + secret + "')",
		"ALTER STORAGE archive '" + secret + "'", "CHECK STORAGE archive", "DROP STORAGE archive WITH " + secret,
	} {
		_, err := b.DB.Query(t.Context(), root, sql)
		if err == nil {
			t.Errorf("%s is done", sql)
			continue
		}
		if sql != "DROP STORAGE archive WITH "+secret {
			fmt.Fprintln(&shown, err, fault.From(err).Message)
		}
	}
	for _, table := range strings.Fields(b.Rows(root, "SELECT name FROM system.tables WHERE namespace = 'system'")) {
		fmt.Fprintln(&shown, b.Rows(root, "SELECT * FROM system."+table))
	}
	fmt.Fprintln(&shown, b.Rows(root, "SHOW STORAGES"))
	if strings.Contains(shown.String(), secret) {
		t.Errorf("the secret is shown in\n%s", shown.String())
	}
	b.Want(root, "failing STORAGE_UNAVAILABLE", `SELECT s.status, 'STORAGE_UNAVAILABLE'
		FROM system.storages s WHERE id = 'archive' AND last_error IS NOT NULL`)
	if a := b.DB.Alarms(); len(a) != 1 || a[0].Storage != "archive" || a[0].Code != fault.StorageUnavailable {
		t.Errorf("alarms are %+v", a)
	}
	b.Close()
	defer b.Open()
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if strings.Contains(string(content), secret) {
			t.Errorf("%s has the secret", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
	info, err := os.Stat(filepath.Join(dir, "storage_key"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key is a file of mode %v, %v", info.Mode(), err)
	}
}

func TestStorage_anotherKey(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	opts := engine.Options{RootPassword: "a password", CredentialsKey: "the first key of all",
		Objects: object.Options{Timeout: 100 * time.Millisecond, Attempts: 1}}
	b := open(t, dir, opts)
	b.Run(root, "CREATE STORAGE archive TYPE s3 WITH (uri = '"+brokenS3(t)+"', "+
		`credentials = '{"access_key_id": "key", "secret_access_key": "word"}')`)
	b.Close()
	b.Opts.CredentialsKey = "quite another key"
	b.Open()
	err := b.Fails(root, fault.StorageUnavailable, "CHECK STORAGE archive")
	if !strings.Contains(err.Error(), "storage.credentials_key") {
		t.Errorf("another key is told as %v", err)
	}
	b.Run(root, "ALTER STORAGE archive SET (credentials = "+
		`'{"access_key_id": "key", "secret_access_key": "other"}')`)
	err = b.Fails(root, fault.StorageUnavailable, "CHECK STORAGE archive")
	if strings.Contains(err.Error(), "credentials_key") {
		t.Errorf("after new credentials: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "storage_key")); err == nil {
		t.Error("a key was made although one is configured")
	}
}

func TestStorage_inUse(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, filepath.Join(dir, "data"), engine.Options{RootPassword: "a password"})
	b.Run(root, "CREATE NAMESPACE app")
	b.Fails(root, fault.NotFound,
		"CREATE TABLE app.t (id INT PRIMARY KEY) WITH (STORAGE = 'archive')")
	b.Fails(root, fault.NotFound, "CREATE USER 'alice' PASSWORD 'a password' STORAGE 'archive'")
	b.Run(root, "CREATE USER 'alice' PASSWORD 'a password'")
	b.Fails(root, fault.NotFound, "ALTER USER 'alice' SET STORAGE 'archive'")
	b.Run(root, "CREATE STORAGE archive TYPE filesystem WITH (uri = '"+dir+"/a')")
	b.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY) WITH (STORAGE = 'archive')")
	b.Run(root, "CREATE TABLE app.u (id INT PRIMARY KEY)")
	b.Run(root, "ALTER USER 'alice' SET STORAGE 'archive'")
	b.Fails(alice, fault.PermissionDenied, "ALTER USER 'alice' SET STORAGE 'local'")
	b.Want(root, "archive", "SELECT storage FROM system.users WHERE id = 'alice'")
	b.Want(root, "archive 1 1\nlocal 1 0", "SELECT id, tables, users FROM system.storages ORDER BY id")
	err := b.Fails(root, fault.InUse, "DROP STORAGE archive")
	if !strings.Contains(err.Error(), "1 tables and 1 users") {
		t.Errorf("%v does not count", err)
	}
	b.Fails(root, fault.StorageUnavailable, "ALTER STORAGE archive SET (uri = '"+dir+"/b')")
	if err := os.Mkdir(filepath.Join(dir, "b"), 0o700); err != nil {
		t.Fatal(err)
	}
	b.Fails(root, fault.InUse, "ALTER STORAGE archive SET (uri = '"+dir+"/b')")
	if err := os.CopyFS(filepath.Join(dir, "b"), os.DirFS(filepath.Join(dir, "a"))); err != nil {
		t.Fatal(err)
	}
	b.Run(root, "ALTER STORAGE archive SET (uri = '"+dir+"/b')")
	b.Run(root, "ALTER TABLE app.t SET (STORAGE = 'local')")
	err = b.Fails(root, fault.InUse, "DROP STORAGE archive")
	if !strings.Contains(err.Error(), "0 tables and 1 users") {
		t.Errorf("%v does not count", err)
	}
	b.Run(root, "ALTER USER 'alice' SET STORAGE NULL")
	b.Run(root, "DROP STORAGE archive")
}

// A disk that is not mounted is not taken for an empty storage, nor written to.
func TestStorage_notMounted(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, filepath.Join(dir, "data"), engine.Options{RootPassword: "a password"})
	cold, away := filepath.Join(dir, "cold"), filepath.Join(dir, "away")
	b.Run(root, "CREATE STORAGE archive TYPE filesystem WITH (uri = '"+cold+"')")
	b.Close()
	if err := os.Rename(cold, away); err != nil {
		t.Fatal(err)
	}
	b.Open()
	b.Fails(root, fault.StorageUnavailable, "CHECK STORAGE archive")
	if err := os.Mkdir(cold, 0o700); err != nil {
		t.Fatal(err)
	}
	err := b.Fails(root, fault.StorageUnavailable, "CHECK STORAGE archive")
	if !strings.Contains(err.Error(), "mounted") {
		t.Error(err)
	}
	if entries, err := os.ReadDir(cold); err != nil || len(entries) != 0 {
		t.Errorf("%v were written, %v", entries, err)
	}
	b.Want(root, "failing", "SELECT status FROM system.storages WHERE id = 'archive'")
	if err := os.Remove(cold); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(away, cold); err != nil {
		t.Fatal(err)
	}
	b.Run(root, "CHECK STORAGE archive")
	b.Want(root, "ok", "SELECT status FROM system.storages WHERE id = 'archive'")
}

// Two databases never share a place: each would sweep the other's files.
func TestStorage_belongsToOneDatabase(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := open(t, filepath.Join(dir, "1"), engine.Options{RootPassword: "a password"})
	second := open(t, filepath.Join(dir, "2"), engine.Options{RootPassword: "a password"})
	with := " TYPE filesystem WITH (uri = '" + dir + "/cold')"
	first.Run(root, "CREATE STORAGE a"+with)
	err := second.Fails(root, fault.InUse, "CREATE STORAGE a"+with)
	if !strings.Contains(err.Error(), "another database") {
		t.Error(err)
	}
	first.Run(root, "DROP STORAGE a")
	second.Run(root, "CREATE STORAGE a"+with)
	first.Fails(root, fault.InUse, "CREATE STORAGE b"+with)
}

// Each user's rows go where the table or the user says, and are read from there
// although both say otherwise later.
func TestStorage_ofTablesAndUsers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, filepath.Join(dir, "data"), engine.Options{RootPassword: "a password"})
	for _, id := range []string{"a", "b"} {
		b.Run(root, fmt.Sprintf("CREATE STORAGE %s TYPE filesystem WITH (uri = '%s/%s')", id, dir, id))
	}
	b.Run(root, "ALTER STORAGE b SET (user_tables_template = 'u={user}/{shard}/{table}')")
	b.Run(root, "CREATE USER 'alice' PASSWORD 'a password' STORAGE 'b'")
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.own (id INT PRIMARY KEY) WITH (STORAGE = 'a', USE_USER_STORAGE = true)")
	b.Run(root, "CREATE TABLE app.plain (id INT PRIMARY KEY) WITH (STORAGE = 'a')")
	b.Run(root, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY) WITH (ACCESS = 'public')")
	for _, who := range []engine.Identity{alice, bob} {
		b.Run(who, "INSERT INTO app.own VALUES (1)")
		b.Run(who, "INSERT INTO app.plain VALUES (2)")
	}
	b.Run(root, "INSERT INTO app.s VALUES (3)")
	for _, table := range []ident.TableName{"own", "plain", "s"} {
		if _, err := b.DB.Flush(t.Context(), "app", table, ""); err != nil {
			t.Fatal(err)
		}
	}
	for _, place := range []string{
		"b/u=alice/*/own-*", "a/app/own-*/bob", "a/app/plain-*/alice", "a/app/plain-*/bob",
		"data/cold/app/s-*",
	} {
		found, err := filepath.Glob(filepath.Join(dir, place, "*.parquet"))
		if err != nil || len(found) != 1 {
			t.Errorf("in %s are %v, %v", place, found, err)
		}
	}
	b.Run(root, "ALTER USER 'alice' SET STORAGE ''")
	b.Run(root, "ALTER TABLE app.own SET (STORAGE = 'local')")
	b.Close()
	b.Open()
	b.Want(alice, "1", "SELECT id FROM app.own")
	b.Want(bob, "1", "SELECT id FROM app.own")
	b.Want(root, "3", "SELECT id FROM app.s")
	err := b.Fails(root, fault.InUse, "DROP STORAGE b")
	if !strings.Contains(err.Error(), "1 tables and 0 users") {
		t.Errorf("files of users are not counted: %v", err)
	}
}
