package dialect_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// alters are ALTER TABLE statements with their actions; they are seeds of
// FuzzParse as well.
var alters = map[string][]ddl.Action{
	"ALTER TABLE t ADD CHECK (LENGTH(A) /* c */ > 0), ADD CONSTRAINT CHECK (b)": {
		&ddl.AddCheck{Expr: "LENGTH(A) > 0", Identifiers: []string{"a"}},
		&ddl.AddCheck{Expr: "b", Identifiers: []string{"b"}}},
	"ALTER TABLE t DROP CONSTRAINT IF EXISTS Date, ADD CONSTRAINT date CHECK (a) ENFORCED": {
		&ddl.DropCheck{Name: "date", IfExists: true},
		&ddl.AddCheck{Name: "date", Expr: "a", Identifiers: []string{"a"}}},
	"ALTER TABLE t DROP CHECK c, DROP check, ADD check INT": {
		&ddl.DropCheck{Name: "c"}, &ddl.DropColumn{Name: "check"},
		&ddl.AddColumn{Column: ddl.Column{ID: 1, Name: "check", Type: ddl.Type{Kind: value.Int32}}}},
	"ALTER TABLE chat.t ADD COLUMN a INT": {&ddl.AddColumn{Column: ddl.Column{
		ID: 1, Name: "a", Type: ddl.Type{Kind: value.Int32}}}},
	"alter user table T add if not exists A varchar(5) not null default 'x' comment 'c'": {
		&ddl.AddColumn{IfNotExists: true, Column: ddl.Column{ID: 1, Name: "a", NotNull: true,
			Type: ddl.Type{Kind: value.Text, Length: 5}, Default: &ddl.Default{Text: "x"}, Comment: "c"}}},
	"ALTER TABLE t ADD COLUMN (a INT, b BIGINT AUTO_INCREMENT), DROP COLUMN c": {
		&ddl.AddColumn{Column: ddl.Column{ID: 1, Name: "a", Type: ddl.Type{Kind: value.Int32}}},
		&ddl.AddColumn{Column: ddl.Column{ID: 1, Name: "b", Type: ddl.Type{Kind: value.Int64},
			Default: ddl.AutoIncrementDefault(ddl.Type{Kind: value.Int64})}},
		&ddl.DropColumn{Name: "c"}},
	"ALTER TABLE t DROP IF EXISTS `b`, RENAME COLUMN a TO B": {
		&ddl.DropColumn{Name: "b", IfExists: true}, &ddl.RenameColumn{From: "a", To: "b"}},
	"ALTER TABLE t DROP PRIMARY KEY, DROP INDEX `PRIMARY`, ADD CONSTRAINT k PRIMARY KEY `p` (a, B), DROP a CASCADE": {
		&ddl.DropPrimaryKey{}, &ddl.DropPrimaryKey{}, &ddl.AddPrimaryKey{Columns: []string{"a", "b"}}, &ddl.DropColumn{Name: "a"}},
	"ALTER TABLE t RENAME AS n.u, RENAME v, RENAME KEY i TO j, ALGORITHM = INSTANT": {
		&ddl.RenameTable{To: ddl.TablePath{Namespace: "n", Name: "u"}}, &ddl.RenameTable{To: ddl.TablePath{Name: "v"}},
		&ddl.RenameIndex{From: "i", To: "j"}},
	"ALTER TABLE t ADD key TEXT, DROP key, RENAME key TO index": {
		&ddl.AddColumn{Column: ddl.Column{ID: 1, Name: "key", Type: ddl.Type{Kind: value.Text}}},
		&ddl.DropColumn{Name: "key"}, &ddl.RenameColumn{From: "key", To: "index"}},
	"ALTER TABLE t MODIFY COLUMN a BIGINT UNSIGNED NULL": {&ddl.ModifyColumn{Column: ddl.Column{
		ID: 1, Name: "a", Type: ddl.Type{Kind: value.Uint64}}}},
	"ALTER TABLE t ALTER COLUMN a SET DEFAULT -5, ALTER b DROP DEFAULT": {
		&ddl.SetDefault{Name: "a", Default: &ddl.Default{Text: "-5"}}, &ddl.SetDefault{Name: "b"}},
	"ALTER TABLE t ALTER a SET DEFAULT NOW(), ALTER b SET DEFAULT TRUE, ALTER c SET DEFAULT NULL": {
		&ddl.SetDefault{Name: "a", Default: ddl.FuncDefault(ddl.FuncNow)},
		&ddl.SetDefault{Name: "b", Default: &ddl.Default{Text: "1"}},
		&ddl.SetDefault{Name: "c", Default: &ddl.Default{Text: "NULL", Null: true}}},
	"ALTER SHARED TABLE IF EXISTS t SET (ACCESS_LEVEL = 'Public', CODEC = json, COMMENT = 'x')": {
		&ddl.SetOptions{Access: access(ddl.Public), Codec: codec(serde.JSON), Comment: text("x")}},
	"ALTER TABLE t SET (STORAGE_ID = 'b', FLUSH_POLICY = 'rows:5', USE_USER_STORAGE = false, " +
		"DELETED_RETENTION_HOURS = 2)": {&ddl.SetOptions{Storage: ptr(ident.StorageID("b")),
		Flush: &ddl.FlushPolicy{Rows: 5}, UserStorage: ptr(false), DeletedRetention: ptr(2 * time.Hour)}},
	"ALTER TABLE t SET (AUTHOR = 'Sender'), SET (AUTHOR = '')": {
		&ddl.SetOptions{Author: text("sender")}, &ddl.SetOptions{Author: text("")}},
	"ALTER TABLE t SET (FLUSH_POLICY = 'default', DELETED_RETENTION = 'default')": {
		&ddl.SetOptions{Flush: &ddl.FlushPolicy{}, DeletedRetention: ptr(time.Duration(0))}},
}

func access(a ddl.Access) *ddl.Access { return &a }
func codec(c serde.ID) *serde.ID      { return &c }
func text(s string) *string           { return &s }

func TestParse_AlterTable(t *testing.T) {
	for src, want := range alters {
		st := mustParse(t, src)
		n, ok := st.Node.(*ast.AlterTable)
		if !ok || st.Kind != dialect.AlterTable || n.Name != "t" ||
			!reflect.DeepEqual(n.Actions, want) {
			t.Errorf("%s\n got %+v", src, st.Node)
			continue
		}
		if n.IfExists != strings.Contains(src, "TABLE IF EXISTS") ||
			(n.Kind == ddl.SharedTable) != strings.Contains(src, "SHARED") {
			t.Errorf("%s: %+v", src, n)
		}
	}
	for src, ns := range map[string]string{"TRUNCATE TABLE a.t": "a", "truncate T": "", "TRUNCATE table.t": "table"} {
		n, ok := mustParse(t, src).Node.(*ast.TruncateTable)
		if !ok || string(n.Namespace) != ns || n.Name != "t" {
			t.Errorf("%s: %+v", src, n)
		}
	}
	if n, ok := mustParse(t, "DESC a.t HISTORY").Node.(*ast.DescribeTable); !ok || !n.History {
		t.Errorf("DESC a.t HISTORY: %+v", n)
	}
}

func TestParse_RefusesAlterations(t *testing.T) {
	for _, c := range []struct {
		text string // behind ALTER TABLE t
		code fault.Code
		says string
	}{
		{"", fault.InvalidSQL, "ADD, DROP, RENAME"},
		{"ADD", fault.InvalidSQL, "a column name"},
		{"ADD COLUMN", fault.InvalidSQL, "a column name"},
		{"ADD a", fault.InvalidSQL, "a type"},
		{"ADD a INT,", fault.InvalidSQL, "ADD, DROP"},
		{"ADD a INT AFTER", fault.InvalidSQL, "a column name"},
		{"ADD IF NOT EXISTS a INT UNIQUE", fault.Unsupported, "IF NOT EXISTS"},
		{"DEFAULT", fault.InvalidSQL, "COLLATE"},
		{"ADD CHECK ()", fault.InvalidSQL, "a condition"},
		{"ADD CHECK (a > ?)", fault.Unsupported, "literal"},
		{"ADD CHECK (a > 0) NOT ENFORCED", fault.Unsupported, "NOT ENFORCED"},
		{"ADD _owner INT", fault.InvalidParameter, "reserved"},
		{"ADD a INT DEFAULT 'x'", fault.TypeMismatch, ""},
		{"ADD (a INT", fault.InvalidSQL, "unclosed"},
		{"ADD PRIMARY KEY ()", fault.InvalidSQL, "column"},
		{"DROP COLUMN", fault.InvalidSQL, "a column name"},
		{"RENAME TO system.x", fault.InvalidParameter, "system"},
		{"RENAME COLUMN a", fault.InvalidSQL, "TO"},
		{"RENAME a TO _seq", fault.InvalidParameter, "reserved"},
		{"MODIFY a", fault.InvalidSQL, "a type"},
		{"CHANGE a b", fault.InvalidSQL, "a type"},
		{"ALTER a TYPE BIGINT", fault.Unsupported, "MODIFY COLUMN"},
		{"ALTER a SET NOT NULL", fault.Unsupported, "MODIFY COLUMN"},
		{"ALTER a", fault.InvalidSQL, "SET DEFAULT"},
		{"ALTER a SET DEFAULT", fault.InvalidSQL, "literal"},
		{"ALTER a SET DEFAULT 1 + 1", fault.Unsupported, "expressions"},
		{"ALTER a SET DEFAULT SLEEP(1)", fault.Unsupported, "SLEEP"},
		{"SET ()", fault.InvalidSQL, "at least one option"},
		{"SET (TYPE = 'SHARED')", fault.Unsupported, "cannot be changed"},
		{"SET (TTL = '5s')", fault.Unsupported, "TTL of a STREAM table cannot be changed"},
		{"SET (TTL_SECONDS = 5)", fault.Unsupported, "cannot be changed"},
		{"SET (SCOPE = 'user')", fault.Unsupported, "SCOPE of a STREAM table cannot be changed"},
		{"SET (COLOUR = 'red')", fault.InvalidParameter, "unknown table option"},
		{"SET (ACCESS = 'all')", fault.InvalidParameter, "unknown access"},
		{"SET (ACCESS = 'public', ACCESS_LEVEL = 'private')", fault.InvalidParameter, "twice"},
		{"SET (STORAGE = 'a', STORAGE_ID = 'a')", fault.InvalidParameter, "twice"},
		{"SET (FLUSH_POLICY = 'rows:x')", fault.InvalidParameter, "row count of a flush policy"},
		{"SET (DELETED_RETENTION_HOURS = '1d')", fault.InvalidParameter, "number of hours"},
		{"SET (AUTHOR = '_seq')", fault.InvalidParameter, "column name"},
		{"SET (CODEC = 'xml')", fault.InvalidParameter, ""},
		{"OWNER TO bob", fault.Unsupported, "OWNER"},
		{"ADD a INT ADD b INT", fault.InvalidSQL, "a column option"},
	} {
		_, err := dialect.Parse("ALTER TABLE t "+c.text, dialect.Limits{})
		if fault.CodeOf(err) != c.code || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%q: %v", c.text, err)
			continue
		}
		if e := fault.From(err); e.Position < 1 {
			t.Errorf("%q: no position", c.text)
		}
	}
	for _, src := range []string{"TRUNCATE", "TRUNCATE TABLE", "TRUNCATE a, b", "TRUNCATE t CASCADE",
		"TRUNCATE system.users", "ALTER TABLE system.users ADD a INT",
		"DESCRIBE t HISTORY 5", "ALTER TABLE a.b.c ADD d INT"} {
		if _, err := dialect.Parse(src, dialect.Limits{}); err == nil {
			t.Errorf("%s is taken", src)
		}
	}
}
