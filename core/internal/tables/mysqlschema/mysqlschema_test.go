package mysqlschema_test

import (
	"os"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	os.Exit(m.Run())
}

// client is a MySQL session.
type client struct {
	*enginetest.Fixture
	id      engine.Identity
	session *engine.Session
}

func connect(f *enginetest.Fixture, id engine.Identity) *client {
	c := &client{f, id, f.DB.NewMySQLSession(engine.MySQLOptions{})}
	f.T.Cleanup(c.session.Close)
	return c
}

// ticks lets tests write backticks as ´.
var ticks = strings.NewReplacer("´", "`")

// query returns the last result: a line of names, and a line for each row with ~ for NULL.
func (c *client) query(sql string, params ...value.Value) (lines []string, err error) {
	req := engine.Request{SQL: ticks.Replace(sql), Params: params, Session: c.session}
	err = c.DB.Execute(c.T.Context(), c.id, req, func(r *engine.Result) error {
		t, err := r.Whole(c.T.Context())
		var names []string
		for _, column := range t.Columns {
			names = append(names, column.Name)
		}
		lines = []string{strings.Join(names, "|")}
		for _, row := range t.Rows {
			cells := make([]string, len(row))
			for i, v := range row {
				if cells[i] = v.Text(); v.IsNull() {
					cells[i] = "~"
				}
			}
			lines = append(lines, strings.Join(cells, "|"))
		}
		return err
	})
	return lines, err
}

func (c *client) run(statements ...string) {
	c.T.Helper()
	for _, sql := range statements {
		if _, err := c.query(sql); err != nil {
			c.T.Fatalf("%s: %v", sql, err)
		}
	}
}

func (c *client) want(sql string, lines ...string) {
	c.T.Helper()
	got, err := c.query(sql)
	if want := ticks.Replace(strings.Join(lines, "\n")); err != nil || strings.Join(got, "\n") != want {
		c.T.Errorf("%s: %v\n%s\nwant:\n%s", sql, err, strings.Join(got, "\n"), want)
	}
}

func (c *client) fails(number fault.MySQLNumber, sql string) {
	c.T.Helper()
	if _, err := c.query(sql); err == nil || fault.From(err).MySQL() != number {
		c.T.Errorf("%s: %v, want error %d", sql, err, number)
	}
}

func (c *client) definition(table string) string {
	c.T.Helper()
	lines, err := c.query("SHOW CREATE TABLE " + table)
	if err != nil {
		c.T.Fatal(err)
	}
	return strings.Split(lines[1], "|")[1]
}

// shop has the schema from which MySQL 8.4.2 gave the expected values of these tests. They differ
// in sizes and counts, which are NULL here, and in the text of views.
func shop(t *testing.T) *client {
	t.Parallel()
	c := connect(enginetest.New(t, "", engine.Options{Storage: engine.Memory}), enginetest.Root)
	c.run("CREATE DATABASE d", "USE d", "SET sql_mode = ''",
		`CREATE TABLE p (id INT UNSIGNED AUTO_INCREMENT PRIMARY KEY, e VARCHAR(50) NOT NULL DEFAULT 'a''b\n\\',
			b BOOLEAN DEFAULT TRUE, t TEXT, d DECIMAL(9,2) DEFAULT 1.5,
			ts TIMESTAMP(3) DEFAULT CURRENT_TIMESTAMP(3) ON UPDATE CURRENT_TIMESTAMP(3),
			dt DATETIME DEFAULT '2020-01-02', j JSON, en ENUM('a','B''c'), bn BINARY(16),
			c CHAR(3) COLLATE utf8mb4_bin COMMENT 'it''s', f FLOAT, db DOUBLE DEFAULT 1.5, n INT,
			g INT AS (n + 1) STORED NOT NULL, u VARCHAR(36) DEFAULT (uuid()), bl BLOB, tm TIME(6), y YEAR,
			bt BIT(3) DEFAULT 5, UNIQUE KEY one (e), KEY pre (t(20), d DESC), CHECK (d > 0)) COMMENT 'hi'`,
		`CREATE TABLE c (id BIGINT, p INT UNSIGNED, CONSTRAINT Fk FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)
			COLLATE utf8mb4_unicode_ci`,
		"CREATE VIEW v (a, b) AS SELECT id, e FROM p")
	return c
}

func TestShowCreateTable_hasMySQLsText(t *testing.T) {
	c := shop(t)
	c.want("SHOW CREATE TABLE p", "Table|Create Table", `p|CREATE TABLE ´p´ (
  ´id´ int unsigned NOT NULL AUTO_INCREMENT,
  ´e´ varchar(50) NOT NULL DEFAULT 'a''b\n\\',
  ´b´ tinyint(1) DEFAULT '1',
  ´t´ text,
  ´d´ decimal(9,2) DEFAULT '1.50',
  ´ts´ timestamp(3) NULL DEFAULT CURRENT_TIMESTAMP(3) ON UPDATE CURRENT_TIMESTAMP(3),
  ´dt´ datetime DEFAULT '2020-01-02 00:00:00',
  ´j´ json DEFAULT NULL,
  ´en´ enum('a','B''c') DEFAULT NULL,
  ´bn´ binary(16) DEFAULT NULL,
  ´c´ char(3) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT NULL COMMENT 'it''s',
  ´f´ float DEFAULT NULL,
  ´db´ double DEFAULT '1.5',
  ´n´ int DEFAULT NULL,
  ´g´ int GENERATED ALWAYS AS ((´n´ + 1)) STORED NOT NULL,
  ´u´ varchar(36) DEFAULT (uuid()),
  ´bl´ blob,
  ´tm´ time(6) DEFAULT NULL,
  ´y´ year DEFAULT NULL,
  ´bt´ bit(3) DEFAULT b'101',
  PRIMARY KEY (´id´),
  UNIQUE KEY ´one´ (´e´),
  KEY ´pre´ (´t´(20),´d´ DESC),
  CONSTRAINT ´p_chk_1´ CHECK ((´d´ > 0))
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci COMMENT='hi'`)
	c.run("SET sql_mode = 'ANSI_QUOTES'")
	c.want("SHOW CREATE TABLE c", "Table|Create Table", `c|CREATE TABLE "c" (
  "id" bigint DEFAULT NULL,
  "p" int unsigned DEFAULT NULL,
  KEY "Fk" ("p"),
  CONSTRAINT "Fk" FOREIGN KEY ("p") REFERENCES "p" ("id") ON DELETE CASCADE
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_unicode_ci`)
	c.want("SHOW CREATE TABLE v", "View|Create View|character_set_client|collation_connection",
		`v|CREATE ALGORITHM=UNDEFINED DEFINER="root"@"%" SQL SECURITY INVOKER VIEW "v" ("a","b") AS `+
			`SELECT "p".id, "p".e FROM p|utf8mb4|utf8mb4_0900_ai_ci`)
	c.fails(fault.MySQLUnknownTable, "SHOW CREATE TABLE nothing")
}

func TestShowCreateTable_replaysWithoutLoss(t *testing.T) {
	c := shop(t)
	c.run("CREATE NAMESPACE n", "USE n",
		`CREATE SHARED TABLE vault (id UUID PRIMARY KEY DEFAULT UUID_V7(), v EMBEDDING(3), raw BYTES DEFAULT x'6162')
			WITH (ACCESS = 'private', FLUSH_POLICY = 'none')`,
		`CREATE TABLE notes (id BIGINT PRIMARY KEY DEFAULT SNOWFLAKE_ID(), who TEXT NOT NULL, f FILE,
			tag VARCHAR(9) COLLATE utf8mb4_general_ci ENFORCED, doc JSON DEFAULT '{}', day INT, at TIMESTAMP DEFAULT NOW(),
			up BIGINT, FOREIGN KEY (up) REFERENCES notes (id) ON DELETE SET NULL ENFORCED,
			CHECK (day > 0 AND TIMESTAMPDIFF(day, at, at) = 0)) WITH (AUTHOR = 'who')`,
		"REVOKE DELETE ON notes FROM writer", "CREATE POLICY small ON notes FOR INSERT TO user CHECK (NEW.day < 9)",
		"CREATE STREAM TABLE typing (id INT AUTO_INCREMENT PRIMARY KEY) WITH (TTL = '5s')",
		"CREATE TABLE folded (id VARCHAR(9) PRIMARY KEY) COLLATE utf8mb4_general_ci ENFORCED",
		"CREATE TABLE d.own (id BIGINT PRIMARY KEY DEFAULT SNOWFLAKE_ID(), s TEXT DEFAULT ('x'), h INT INVISIBLE, "+
			"at TIMESTAMP DEFAULT (now()))")
	c.want("SHOW COLUMNS FROM d.own LIKE 'at'", "Field|Type|Null|Key|Default|Extra", "at|timestamp|YES||now()|DEFAULT_GENERATED")
	for ns, tables := range map[string][]string{"d": {"p", "c", "own", "v"}, "n": {"vault", "notes", "typing", "folded"}} {
		lines, err := c.query("SHOW CREATE DATABASE IF NOT EXISTS " + ns)
		if err != nil {
			t.Fatal(err)
		}
		c.run(strings.Replace(strings.Split(lines[1], "|")[1], "`"+ns+"`", "copy_"+ns, 1))
		for _, table := range tables {
			c.run("USE " + ns)
			text := c.definition(table)
			c.run("USE copy_"+ns, text)
			if again := c.definition(table); again != text {
				t.Errorf("replaying\n%s\ngives\n%s", text, again)
			}
			if ns == "d" {
				continue
			}
			own := func(ns string) string {
				return strings.ReplaceAll(c.Rows(enginetest.Root, "SHOW CREATE TABLE "+ns+"."+table), "`"+ns+"`.", "")
			}
			// Only the spelling of expressions may differ, and whether DEFAULT NULL is written out.
			plain := strings.NewReplacer("`", "", "(", "", ")", "", " DEFAULT NULL", "")
			if was, is := own(ns), own("copy_"+ns); plain.Replace(was) != plain.Replace(is) {
				t.Errorf("replaying\n%s\nturns\n%s\ninto\n%s", text, was, is)
			}
		}
	}
}

func TestShow_hasMySQLsColumns(t *testing.T) {
	c := shop(t)
	c.want("SHOW DATABASES", "Database", "d", "information_schema", "mysql", "system")
	c.want("SHOW SCHEMAS LIKE 'd'", "Database (d)", "d")
	c.want("SHOW TABLES", "Tables_in_d", "c", "p", "v")
	c.want("SHOW FULL TABLES FROM d LIKE 'V%'", "Tables_in_d (V%)|Table_type", "v|VIEW")
	c.want("SHOW FULL TABLES WHERE Table_type <> 'VIEW'", "Tables_in_d|Table_type", "c|BASE TABLE", "p|BASE TABLE")
	c.want("DESCRIBE d.c", "Field|Type|Null|Key|Default|Extra", "id|bigint|YES||~|", "p|int unsigned|YES|MUL|~|")
	c.want("SHOW FIELDS FROM v", "Field|Type|Null|Key|Default|Extra", "a|int unsigned|NO||~|", "b|varchar(50)|NO||~|")
	c.want("SHOW FULL FIELDS FROM p FROM d WHERE field = 'TS'", "Field|Type|Collation|Null|Key|Default|Extra|Privileges|Comment",
		"ts|timestamp(3)|~|YES||CURRENT_TIMESTAMP(3)|DEFAULT_GENERATED on update CURRENT_TIMESTAMP(3)|select,insert,update,references|")
	c.want("SHOW INDEX FROM p", "Table|Non_unique|Key_name|Seq_in_index|Column_name|Collation|Cardinality|Sub_part|Packed|Null|"+
		"Index_type|Comment|Index_comment|Visible|Expression", "p|0|PRIMARY|1|id|A|~|~|~||BTREE|||YES|~",
		"p|0|one|1|e|A|~|~|~||BTREE|||YES|~", "p|1|pre|1|t|A|~|20|~|YES|BTREE|||YES|~", "p|1|pre|2|d|D|~|~|~|YES|BTREE|||YES|~")
	c.want("SHOW TRIGGERS LIKE 'p'", "Trigger|Event|Table|Statement|Timing|Created|sql_mode|Definer|character_set_client|"+
		"collation_connection|Database Collation")
	c.want("SHOW COLLATION WHERE Charset = 'utf8mb4' AND ´Default´ = 'Yes'", "Collation|Charset|Id|Default|Compiled|Sortlen|"+
		"Pad_attribute", "utf8mb4_0900_ai_ci|utf8mb4|255|Yes|Yes|0|NO PAD")
	c.want("SHOW COLUMNS FROM information_schema.keywords LIKE 'w%'", "Field|Type|Null|Key|Default|Extra", "WORD|text|YES||~|")
	c.run("SHOW EVENTS", "SHOW FUNCTION STATUS WHERE Db = 'd'", "SHOW ENGINES", "SHOW CHARSET", "DESC information_schema.tables")
	lines, err := c.query("SHOW TABLE STATUS LIKE ?", value.NewText("v"))
	if err != nil || len(lines) != 2 || !strings.HasPrefix(lines[1], "v|~|") || !strings.HasSuffix(lines[1], "|VIEW") {
		t.Errorf("SHOW TABLE STATUS: %q, %v", lines, err)
	}
	c.run("BEGIN")
	c.want("SHOW TABLES LIKE 'c'", "Tables_in_d (c)", "c")
	c.want("SELECT COUNT(*) AS n FROM information_schema.views", "n", "1")
	c.run("COMMIT", "ALTER TABLE p DROP INDEX one", "ALTER TABLE p DROP COLUMN e")
	c.fails(fault.MySQLInvalidView, "SHOW FIELDS FROM v")
	c.fails(fault.MySQLUnknownTable, "DESCRIBE nothing")
	c.fails(fault.MySQLUnknownDatabase, "SHOW TABLES FROM nowhere")
	c.fails(fault.MySQLUnknownColumn, "SHOW TABLES WHERE nothing = 1")
	c.fails(fault.MySQLNotSupported, "SHOW TABLES WHERE EXISTS (SELECT 1 FROM p)")
	connect(c.Fixture, enginetest.Root).fails(fault.MySQLNoDatabase, "SHOW TABLES")
}

func TestInformationSchema_answersClients(t *testing.T) {
	c := shop(t)
	for _, def := range catalog.InformationTables() {
		c.run("SELECT * FROM information_schema." + string(def.Name))
	}
	c.want(`SELECT table_name, table_type, engine, table_collation FROM INFORMATION_SCHEMA.TABLES
		WHERE table_schema = DATABASE() AND table_name IN ('C', 'v')`, "TABLE_NAME|TABLE_TYPE|ENGINE|TABLE_COLLATION",
		"c|BASE TABLE|InnoDB|utf8mb4_unicode_ci", "v|VIEW|~|~")
	c.want(`SELECT column_name n, column_default d, data_type t, character_maximum_length l, character_octet_length o,
		numeric_precision p, numeric_scale s, datetime_precision f, extra e, generation_expression g
		FROM information_schema.columns WHERE table_name = 'p' AND column_name NOT IN ('e', 'ts') ORDER BY ordinal_position`,
		"n|d|t|l|o|p|s|f|e|g", "id|~|int|~|~|10|0|~|auto_increment|", "b|1|tinyint|~|~|3|0|~||", "t|~|text|65535|65535|~|~|~||",
		"d|1.50|decimal|~|~|9|2|~||", "dt|2020-01-02 00:00:00|datetime|~|~|~|~|0||", "j|~|json|~|~|~|~|~||",
		"en|~|enum|3|12|~|~|~||", "bn|~|binary|16|16|~|~|~||", "c|~|char|3|12|~|~|~||", "f|~|float|~|~|12|~|~||",
		"db|1.5|double|~|~|22|~|~||", "n|~|int|~|~|10|0|~||", "g|~|int|~|~|10|0|~|STORED GENERATED|(´n´ + 1)",
		"u|uuid()|varchar|36|144|~|~|~|DEFAULT_GENERATED|", "bl|~|blob|65535|65535|~|~|~||", "tm|~|time|~|~|~|~|6||",
		"y|~|year|~|~|~|~|~||", "bt|b'101'|bit|~|~|3|~|~||")
	c.want(`SELECT table_name, column_name, ordinal_position FROM information_schema.table_constraints t
		LEFT JOIN information_schema.key_column_usage k USING (constraint_name, table_schema, table_name)
		WHERE t.constraint_type = 'PRIMARY KEY' AND t.table_schema = 'd' ORDER BY ordinal_position`,
		"TABLE_NAME|COLUMN_NAME|ORDINAL_POSITION", "p|id|1")
	c.want(`SELECT constraint_name n, column_name c, k.referenced_table_name t,
		referenced_column_name r, unique_constraint_name k, update_rule u, delete_rule d
		FROM information_schema.key_column_usage k JOIN information_schema.referential_constraints USING (constraint_name)`,
		"n|c|t|r|k|u|d", "Fk|p|p|id|PRIMARY|NO ACTION|CASCADE")
	c.want(`SELECT cc.constraint_name, cc.check_clause FROM information_schema.check_constraints AS cc,
		information_schema.table_constraints AS tc WHERE cc.constraint_name = tc.constraint_name AND tc.table_name = 'p'`,
		"CONSTRAINT_NAME|CHECK_CLAUSE", "p_chk_1|(´d´ > 0)")
	c.want(`SELECT index_name FROM INFORMATION_SCHEMA.STATISTICS WHERE INFORMATION_SCHEMA.STATISTICS.TABLE_NAME = 'c'`,
		"INDEX_NAME", "Fk")
	c.want(`SELECT DISTINCT TABLESPACE_NAME, FILE_NAME FROM INFORMATION_SCHEMA.FILES WHERE FILE_TYPE = 'DATAFILE' AND
		TABLESPACE_NAME IN (SELECT DISTINCT TABLESPACE_NAME FROM INFORMATION_SCHEMA.PARTITIONS WHERE TABLE_SCHEMA IN ('d'))`,
		"TABLESPACE_NAME|FILE_NAME")
	c.want("SELECT FILE_NAME, EXTRA FROM INFORMATION_SCHEMA.FILES GROUP BY FILE_NAME, ENGINE", "FILE_NAME|EXTRA")
	c.run("ALTER TABLE p ADD CHECK (n > 0)", "ALTER TABLE p DROP CHECK p_chk_1")
	c.want("SELECT constraint_name n FROM information_schema.check_constraints", "n", "p_chk_2")
	c.want(`SELECT JSON_EXTRACT(HISTOGRAM, '$."number-of-buckets-specified"') n FROM information_schema.COLUMN_STATISTICS`, "n")
}

func TestInformationSchema_hidesWhatTheCallerMayNotSee(t *testing.T) {
	c := shop(t)
	c.run("CREATE SHARED TABLE vault (secret INT PRIMARY KEY, UNIQUE KEY vault_key (secret), CHECK (secret > 0)) WITH (ACCESS = 'private')",
		"CREATE TABLE child (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES vault (secret))",
		"CREATE VIEW vault_view AS SELECT * FROM vault", "CREATE VIEW vault_outer AS SELECT * FROM vault_view")
	alice := connect(c.Fixture, enginetest.Alice)
	alice.run("USE d")
	statements := []string{"SHOW FULL TABLES", "SHOW TABLE STATUS", "SHOW CREATE TABLE child", "SELECT * FROM system.standard_columns " +
		"WHERE table_schema = 'd'", "SELECT * FROM system.standard_tables WHERE table_schema = 'd'"}
	for _, def := range catalog.InformationTables() {
		statements = append(statements, "SELECT * FROM information_schema."+string(def.Name))
	}
	for _, sql := range statements {
		if lines, err := alice.query(sql); err != nil || strings.Contains(strings.Join(lines, ""), "vault") {
			t.Errorf("%s shows a hidden table, or fails: %v", sql, err)
		}
	}
	for _, name := range []string{"vault", "vault_view", "vault_outer"} {
		for _, verb := range []string{"DESCRIBE", "SHOW INDEX FROM", "SHOW CREATE TABLE", "SHOW CREATE VIEW", "SHOW FULL COLUMNS FROM"} {
			alice.fails(fault.MySQLUnknownTable, verb+" "+name)
		}
	}
}

func TestInformationSchema_keepsItsColumnsOnOtherProtocols(t *testing.T) {
	c := shop(t)
	const tables = "SELECT * FROM information_schema.tables WHERE table_schema = 'd' AND table_name = 'v'"
	for range 2 { // both plans are cached
		c.run(tables)
		c.Run(enginetest.Root, "USE d; "+tables)
		c.Want(enginetest.Root, "def d v VIEW VIEW", tables)
	}
	for sql, columns := range map[string]int{"SHOW DATABASES": 5, "SHOW INDEX FROM d.p": 6, "DESCRIBE d.p": 7, "DESCRIBE d.v": 7,
		"SELECT * FROM information_schema.columns": 15, "SELECT * FROM information_schema.mysql_columns": 22, "SHOW FULL TABLES FROM d": 2} {
		if got := len(c.Run(enginetest.Root, sql).Columns); got != columns {
			t.Errorf("%s has %d columns, want %d", sql, got, columns)
		}
	}
}
