package main

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/live"
	sqlengine "github.com/kalamdb/kalamdb-go/sql/engine"
	"github.com/kalamdb/kalamdb-go/store/object"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

// The ids in the examples, which a reader replaces with real ones.
const (
	exampleULID  = "01JDB7Q8W0G5S6T7V8X9Y0Z1A2"
	exampleRun   = "7-3-922597592561352704"
	exampleLive  = "live-7"
	exampleQuery = "query-42"
	exampleTime  = "2026-07-01 12:00:00"
)

var root = engine.Identity{Caller: "root", Role: ident.RoleDBA}

// database is an engine with flows and topics, and the examples that it has not run yet.
type database struct {
	*engine.Engine
	t        *testing.T
	provider *modeltest.Server
	session  *engine.Session
	attached map[string]string // files that are sent with each request
	examples map[string]string // by the name of the statement
	notRun   map[string]bool
}

// openDatabase opens an engine whose cloud buckets are temporary directories.
func openDatabase(t *testing.T) *database {
	t.Helper()
	buckets, provider := t.TempDir(), modeltest.Start(t)
	o := engine.Options{
		Shards: 2, SyncInterval: time.Second, Flows: flows.Open(flows.Options{}),
		Models: engine.ModelOptions{Hosts: []string{"api.openai.com", provider.Host}}, // the first is only defined, never called
		Objects: object.Options{
			Cloud: func(ctx context.Context, l object.Location, _ object.Credentials, o object.Options) (object.Bucket, error) {
				dir := filepath.Join(buckets, l.Bucket, l.Prefix)
				if err := os.MkdirAll(dir, 0o700); err != nil {
					return nil, err
				}
				return object.Open(ctx, object.Location{Kind: object.Filesystem, Dir: dir}, object.Credentials{}, o)
			},
		},
	}
	timelimit.Fill(&o.Limits.StatementTimeout, &o.Limits.TransactionTimeout, &o.Live.RerunTimeout)
	db, err := engine.Open(t.TempDir(), o)
	if err != nil {
		t.Fatal(err)
	}
	d := &database{Engine: db, t: t, provider: provider, session: db.NewSession(), examples: map[string]string{}, notRun: map[string]bool{}}
	t.Cleanup(func() {
		d.session.Close()
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	for _, p := range allPages(t) {
		for _, part := range p.parts {
			if i := slices.Index(part.columns, "example"); i >= 0 {
				for _, row := range part.rows {
					d.examples[row[0]], d.notRun[row[0]] = strings.Trim(row[i], "`"), true
				}
			}
		}
	}
	return d
}

// record is a row of a result, as text by column name.
type record map[string]string

func (d *database) try(sql string) (rows []record, err error) {
	ctx := d.t.Context()
	req := engine.Request{SQL: sql, Session: d.session, Attached: d.attached}
	err = d.Execute(ctx, root, req, func(r *engine.Result) error {
		table, err := r.Whole(ctx)
		for _, values := range table.Rows {
			row := record{}
			for i, c := range table.Columns {
				row[c.Name] = values[i].Text()
			}
			rows = append(rows, row)
		}
		return err
	})
	return rows, err
}

// exec runs a statement that must succeed, as must any job that it starts. It returns the first row, if any.
func (d *database) exec(sql string) record {
	d.t.Helper()
	rows, err := d.try(sql)
	if err != nil {
		d.t.Errorf("%s: %v", sql, err)
	}
	for _, row := range rows {
		if row["job_id"] == "" || strings.HasPrefix(sql, "SHOW") || strings.HasPrefix(sql, "SELECT") {
			continue
		}
		job, err := d.try("WAIT FOR JOB '" + row["job_id"] + "'")
		if err != nil || job[0]["status"] != "completed" && job[0]["status"] != "skipped" {
			d.t.Errorf("%s: its job ended as %v, %v", sql, job, err)
		}
	}
	if len(rows) == 0 {
		return nil
	}
	return rows[0]
}

// await returns the first row of a query once it has one.
func (d *database) await(sql string) (row record) {
	d.t.Helper()
	testkit.Eventually(d.t, sql, func() bool { row = d.exec(sql); return row != nil || d.t.Failed() })
	return row
}

// take returns the example of a statement, and marks it as run.
func (d *database) take(name string) string {
	d.t.Helper()
	if d.examples[name] == "" {
		d.t.Fatalf("the reference has no example of %s", name)
	}
	delete(d.notRun, name)
	return d.examples[name]
}

// run runs the examples of statements as they are written, and returns the first row of the last.
func (d *database) run(names ...string) (row record) {
	d.t.Helper()
	for _, name := range names {
		row = d.exec(d.take(name))
	}
	return row
}

// runWith runs an example with a real value in place of the made-up one.
func (d *database) runWith(name, madeUp, actual string) {
	d.t.Helper()
	d.exec(strings.Replace(d.take(name), madeUp, actual, 1))
}

func TestExamples_run(t *testing.T) {
	t.Parallel()
	d := openDatabase(t)
	d.run("CREATE NAMESPACE", "ALTER NAMESPACE", "SHOW NAMESPACES", "USE",
		"CREATE USER TABLE", "CREATE SHARED TABLE", "CREATE STREAM TABLE", "ALTER TABLE", "CREATE INDEX",
		"SHOW INDEX", "SHOW TABLES", "DESCRIBE", "SHOW CREATE TABLE", "SHOW STREAMS",
		"INSERT", "SELECT", "EXPLAIN", "UPDATE", "BEGIN", "DELETE", "ROLLBACK", "BEGIN", "REPLACE", "COMMIT",
		"CREATE USER", "SHOW USERS", "EXECUTE AS USER", "DROP USER", "RESTORE USER",
		"CREATE GROUP", "ALTER GROUP", "SHOW GROUPS", "SHOW MEMBERS", "EXECUTE IN GROUP",
		"SHOW SETTINGS", "CLEAR CACHE", "CREATE STORAGE", "ALTER STORAGE", "SHOW STORAGES", "CHECK STORAGE")
	d.exec("INSERT INTO chat.alice.messages (content) VALUES ('hi')")

	d.run("GRANT", "REVOKE", "SHOW GRANTS", "CREATE POLICY", "SHOW POLICIES", "DROP POLICY")
	d.exec("GRANT ALL ON chat.messages TO user, writer")
	d.run("CREATE PROCEDURE", "GRANT EXECUTE", "CALL", "SHOW PROCEDURES", "SHOW CREATE PROCEDURE",
		"SHOW GRANTS ON PROCEDURE", "REVOKE EXECUTE", "DROP PROCEDURE")
	d.exec("CREATE PROCEDURE chat.paid(payment JSON) DO (SELECT 1)")
	d.run("CREATE MODEL", "ALTER MODEL", "GRANT EXECUTE ON MODEL", "SHOW MODELS", "REVOKE EXECUTE ON MODEL", "DROP MODEL")
	d.run("CREATE WEBHOOK", "SHOW WEBHOOKS", "DROP WEBHOOK")
	d.run("BEGIN", "SAVEPOINT", "ROLLBACK TO SAVEPOINT", "RELEASE SAVEPOINT", "COMMIT",
		"CREATE VIEW", "SHOW CREATE VIEW", "DROP VIEW", "SHOW CREATE DATABASE", "SHOW TABLE STATUS", "SHOW TRIGGERS",
		"SHOW EVENTS", "SHOW PROCEDURE STATUS", "SHOW COLLATION", "SHOW CHARACTER SET", "SHOW ENGINES", "RENAME TABLE")
	d.exec("RENAME TABLE chat.posts TO chat.messages")
	d.historyExamples()
	d.joiningExamples()
	d.liveQueryExamples()
	d.processExamples()
	d.coldTierExamples()
	d.ownerExamples()
	d.backupExamples()
	d.flowExamples()
	d.topicExamples()
	d.clusterExamples()

	d.run("ALTER USER", "DROP GROUP", "ERASE USER", "DROP INDEX", "TRUNCATE TABLE", "DROP TABLE", "DROP NAMESPACE")
	d.run("RESTORE DATABASE", "DROP STORAGE")
	if len(d.notRun) > 0 {
		t.Errorf("these examples were not run; add them to this test: %q", slices.Sorted(maps.Keys(d.notRun)))
	}
}

func (d *database) historyExamples() {
	d.exec("CREATE TABLE chat.drafts (id INT PRIMARY KEY) WITH (HISTORY = '30d')")
	write := engine.Request{SQL: "INSERT INTO chat.drafts VALUES (1)", Label: "turn-42"}
	if err := d.Execute(d.t.Context(), root, write, func(*engine.Result) error { return nil }); err != nil {
		d.t.Fatal(err)
	}
	d.run("SHOW CHANGES", "UNDO CHANGES")
	d.exec("DROP TABLE chat.drafts")
}

func (d *database) joiningExamples() {
	const madeUp = "MZ4QJ7XH2KD5TWB3NRV6YCAFGEcm9vbS00Mg"
	token := d.run("CREATE INVITE")["token"]
	d.runWith("JOIN GROUP BY INVITE", madeUp, token)
	d.run("SHOW INVITES")
	d.runWith("DROP INVITE", madeUp, token)
	d.exec("ALTER GROUP 'room-42' DROP MEMBER 'root'; ALTER GROUP 'room-42' SET (join = 'open')")
	d.run("SHOW OPEN GROUPS", "JOIN GROUP", "OPEN DIRECT GROUP", "BLOCK USER", "SHOW BLOCKED USERS", "UNBLOCK USER")
}

func (d *database) liveQueryExamples() {
	sub, err := d.Subscribe(d.t.Context(), root, engine.Subscription{SQL: d.take("SUBSCRIBE"), ID: exampleLive, Notify: func() {}})
	if err != nil {
		d.t.Fatalf("SUBSCRIBE: %v", err)
	}
	defer sub.Close(live.Unsubscribed)
	d.run("SHOW LIVE QUERIES", "TRACE DELIVERY", "KILL LIVE QUERY")
}

func (d *database) processExamples() {
	// A statement is listed until its sink returns.
	listed, killed, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		_ = d.Execute(d.t.Context(), root, engine.Request{SQL: "SELECT * FROM chat.rooms"}, func(*engine.Result) error {
			close(listed)
			<-killed
			return nil
		})
	}()
	defer func() { close(killed); <-ended }()
	select {
	case <-listed:
	case <-ended:
		d.t.Fatal("the statement to kill has failed")
	}
	d.run("SHOW PROCESSLIST")
	d.runWith("KILL QUERY", exampleQuery, d.exec("SELECT id FROM system.processes WHERE statement = 'SELECT * FROM chat.rooms'")["id"])
}

func (d *database) coldTierExamples() {
	job := d.run("FLUSH TABLE")["job_id"]
	d.runWith("WAIT FOR JOB", exampleULID, job)
	d.run("FLUSH ALL", "COMPACT TABLE", "SHOW MANIFEST", "SHOW STATS", "CHECK TABLE", "SHOW JOBS")

	// Only an unfinished job can be killed. This one keeps retrying, because its storage is gone.
	other, dir := openDatabase(d.t), filepath.Join(d.t.TempDir(), "cold")
	other.exec("CREATE NAMESPACE n; CREATE STORAGE gone TYPE filesystem WITH (uri = '" + dir + "'); " +
		"CREATE TABLE n.t (id INT PRIMARY KEY) WITH (STORAGE = 'gone'); INSERT INTO n.t VALUES (1)")
	if err := os.Rename(dir, dir+"-away"); err != nil {
		d.t.Fatal(err)
	}
	started, err := other.try("FLUSH TABLE n.t")
	if err != nil {
		d.t.Fatal(err)
	}
	other.exec(strings.Replace(d.take("KILL JOB"), exampleULID, started[0]["job_id"], 1))
}

func (d *database) ownerExamples() {
	d.run("EXPORT USER DATA", "SHOW EXPORTS", "SHOW USAGE", "COPY USER")
	var archive bytes.Buffer
	if err := d.Owners().Write(d.t.Context(), "alice", &archive); err != nil {
		d.t.Fatal(err)
	}
	upload, err := d.Owners().Attach(d.t.Context(), root, &archive)
	if err != nil {
		d.t.Fatal(err)
	}
	d.exec("DELETE FROM chat.alice.messages")
	d.attached = map[string]string{"alice.zip": upload.ID}
	d.run("IMPORT USER DATA")
	d.attached = nil
	stored, err := d.Files().Put(d.t.Context(), engine.Identity{Caller: "alice", Role: ident.RoleUser},
		files.Sent{Ref: files.Ref{Namespace: "chat", Path: "a.txt"}}, 1, strings.NewReader("a"))
	if err != nil {
		d.t.Fatal(err)
	}
	d.runWith("COPY FILE", "01JHV3Q8Z5N4T7W2K9XB6MCDRE", stored.ID)
}

func (d *database) backupExamples() {
	d.run("BACKUP DATABASE")
	d.runWith("RESTORE NAMESPACE", exampleTime, d.exec("SELECT reaches FROM system.backups")["reaches"])
	d.exec("DROP NAMESPACE before CASCADE")
	d.run("RESTORE TABLE")
	d.exec("DROP TABLE chat.messages_before")
	d.runWith("RESTORE SHARD", "SHARD 2", fmt.Sprint("SHARD ", keyspace.ShardOf("alice", 2)))
	backup := d.run("BACKUP NAMESPACE", "BACKUP USER")["id"]
	d.run("SHOW BACKUPS", "RESTORE USER FROM")
	d.runWith("DROP BACKUP", exampleULID, backup)
}

func (d *database) flowExamples() {
	d.run("CREATE FLOW")
	d.exec("INSERT INTO chat.messages (content) VALUES ('hello')")
	d.await("SELECT id FROM chat.messages WHERE sender = 'bot'")
	d.run("SHOW FLOWS", "SHOW FLOW RUNS", "ALTER FLOW", "REPLAY FLOW", "DROP FLOW")

	// Only a failed run can be retried. This one inserts a duplicate key.
	d.exec("CREATE FLOW chat.nightly ON RUN DO (INSERT INTO chat.rooms (id) VALUES (1), (1)) WITH (retries = 0)")
	d.run("RUN FLOW")
	failed := d.await("SELECT run_id FROM system.flow_dead_letters")["run_id"]
	d.runWith("EXPLAIN FLOW RUN", exampleRun, failed)
	d.runWith("RETRY FLOW RUN", exampleRun, failed)
	d.runWith("RETRY FLOW", "chat.welcome", "chat.nightly")
	d.runWith("CANCEL FLOW RUN", exampleRun, failed)
	d.exec("DROP FLOW chat.nightly")
	d.approvalExamples()
}

func (d *database) approvalExamples() {
	d.provider.Respond(func(modeltest.Request) modeltest.Reply {
		return modeltest.Reply{ToolCalls: []modelapi.ToolCall{{Name: "pay", Arguments: "{}"}}}
	})
	d.exec(`CREATE MODEL bot WITH (api = 'openai', url = '` + d.provider.URL(modelapi.OpenAI) + `', name = 'n',
			secret = '` + modeltest.Secret + `');
		CREATE NAMESPACE bot; CREATE TABLE bot.turns (id INT PRIMARY KEY, answer TEXT, parts JSON);
		CREATE PROCEDURE bot.pay() DO (SELECT 1);
		CREATE FLOW bot.answer ON INSERT OF bot.turns DO (GENERATE USING bot
			MESSAGES (SELECT 'user' AS role, 'Pay.' AS content) TOOLS (pay WITH APPROVAL)
			INTO turns.answer PARTS parts WHERE id = NEW.id)`)
	for i, name := range []string{"APPROVE TOOL CALL", "DENY TOOL CALL"} {
		d.exec(fmt.Sprintf("EXECUTE AS USER 'root' (INSERT INTO bot.turns (id) VALUES (%d))", i))
		waiting := d.await(fmt.Sprintf("SELECT parts->>'$[1].approval.id' AS approval FROM bot.*.turns "+
			"WHERE id = %d AND parts->>'$[1].state' = 'approval-requested'", i))
		d.runWith(name, exampleRun+".K5TQ2ZJH7MWD4XBN", waiting["approval"])
	}
	d.exec("DROP NAMESPACE bot CASCADE; DROP MODEL bot")
}

func (d *database) topicExamples() {
	d.run("CREATE TOPIC", "ALTER TOPIC")
	d.exec("INSERT INTO chat.messages (sender) VALUES ('a')" + strings.Repeat(", ('a')", 9))
	testkit.Eventually(d.t, "the topic has ten messages", func() bool {
		rows, err := d.try("CONSUME FROM chat.news FROM EARLIEST LIMIT 10")
		return err == nil && len(rows) == 10
	})
	d.run("CONSUME", "EXTEND", "NACK", "ACK", "RETRY TOPIC", "SHOW TOPICS", "RESET CONSUMER GROUP", "DROP CONSUMER GROUP", "DROP TOPIC")
}

func (d *database) clusterExamples() {
	d.run("SHOW CLUSTER", "CLUSTER UPGRADE", "CLUSTER SPLIT", "SET READ STALENESS")
	for _, name := range []string{
		"CLUSTER JOIN", "CLUSTER LEAVE", "CLUSTER REPLACE", "CLUSTER TRANSFER", "CLUSTER REBALANCE", "CLUSTER SNAPSHOT",
		"CLUSTER RECOVER",
	} {
		sql := d.take(name)
		if _, err := d.try(sql); !fault.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), "cluster") {
			d.t.Errorf("%s: got %v, want the error for a server that is not in a cluster", sql, err)
		}
	}
}

func TestDataTypes_areAsListed(t *testing.T) {
	t.Parallel()
	d := openDatabase(t)
	d.exec("CREATE NAMESPACE n")
	arguments := map[string]string{"`ENUM`": "('a')", "`EMBEDDING`": "(2)"}
	for _, row := range dataTypes().parts[0].rows {
		for name := range strings.SplitSeq(strings.TrimSuffix(strings.Trim(row[0], "`")+", "+row[1], ", "), ", ") {
			declared, table := name+arguments[row[0]], "n.t_"+strings.ReplaceAll(name, " ", "_")
			_, err := d.try("CREATE TABLE " + table + " (c " + declared + " PRIMARY KEY)")
			if got := yes(err == nil); got != row[3] {
				t.Errorf("%s in a primary key: the page says %q, but got %v", name, row[3], err)
			}
			if err != nil {
				d.exec("CREATE TABLE " + table + " (id INT PRIMARY KEY, c " + declared + ")")
			}
			result, err := d.Query(t.Context(), root, "SELECT c FROM "+table)
			if err != nil || code(result.Columns[0].Kind.String()) != row[2] {
				t.Errorf("%s: the page says %s, but got %v, %v", name, row[2], result.Columns, err)
			}
		}
	}
}

// A function's availability is checked before its arguments, so a call only has to parse.
func TestFunctions_areLiveSafeAsListed(t *testing.T) {
	t.Parallel()
	d := openDatabase(t)
	d.exec("CREATE NAMESPACE n; CREATE TABLE n.t (id INT PRIMARY KEY)")
	for _, f := range sqlengine.Functions() {
		if f.Use == sqlengine.Refused {
			continue
		}
		refused := false
		for _, args := range []string{"()", "(id)", "(id, id)", "('a', 'b')", "() OVER ()", "(id) OVER ()"} {
			sub, err := d.Subscribe(t.Context(), root, engine.Subscription{SQL: "SELECT " + f.Name + args + " FROM n.t", Notify: func() {}})
			if err == nil {
				sub.Close(live.Unsubscribed)
				refused = false
				break
			}
			refused = refused || fault.Is(err, fault.LiveUnsupportedQuery)
		}
		if listed := availability(f); refused == strings.HasPrefix(listed, "live-safe") {
			t.Errorf("%s is listed as %s, but refused in a live query = %v", f.Name, listed, refused)
		}
	}
}
