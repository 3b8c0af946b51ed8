package webhookstmt_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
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

var root, alice = enginetest.Root, enginetest.Alice

const (
	secret     = "whsec_Zq7vKx31Lm"
	createHook = "CREATE OR REPLACE WEBHOOK pay VERIFY stripe SECRET '" + secret + "' CALL app.add"
	createAdd  = `CREATE OR REPLACE PROCEDURE app.add(body JSON) COMMIT ON RETURN DO (
		UPDATE till SET total = total + CAST(body->>'$.n' AS SIGNED);
		RAISE 'the till is closed' WHEN (SELECT closed FROM till); SELECT total FROM till)`
)

type fixture struct{ *enginetest.Fixture }

func open(t *testing.T, o engine.Options) fixture {
	o.RootPassword = "root-password"
	return fixture{enginetest.New(t, t.TempDir(), o)}
}

// withTill returns a database whose webhook pay adds each event's n to app.till.
func withTill(t *testing.T, o engine.Options) fixture {
	f := open(t, o)
	f.Run(root, `CREATE NAMESPACE app;
		CREATE SHARED TABLE app.till (id INT PRIMARY KEY, total BIGINT, closed BOOLEAN) WITH (ACCESS = 'restricted');
		INSERT INTO app.till VALUES (1, 0, FALSE)`)
	f.Run(root, createAdd)
	f.Run(root, createHook)
	return f
}

// post delivers a body as Stripe does.
func (f fixture) post(name, secret, body string) (outcome string, err error) {
	now := time.Now()
	if f.Opts.Now != nil {
		now = f.Opts.Now()
	}
	mac := hmac.New(sha256.New, []byte(secret))
	fmt.Fprintf(mac, "%d.%s", now.Unix(), body)
	signature := fmt.Sprintf("t=%d,v1=%x", now.Unix(), mac.Sum(nil))
	return f.DB.ReceiveWebhook(f.T.Context(), name, func() (engine.WebhookRequest, error) {
		return engine.WebhookRequest{Body: []byte(body), Header: func(string) string { return signature }}, nil
	})
}

func eventOf(n int64) string { return fmt.Sprintf(`{"id": "evt_%d", "n": %[1]d}`, n) }

func (f fixture) deliver(want string, n int64) error {
	f.T.Helper()
	got, err := f.post("pay", secret, eventOf(n))
	if got != want {
		f.T.Errorf("event %d is %s (%v), want %s; %s", n, got, err, want, f.Rows(root, "SHOW WEBHOOKS"))
	}
	return err
}

func (f fixture) wantTotal(want int64) {
	f.T.Helper()
	f.Want(root, fmt.Sprint(want), "SELECT total FROM app.till")
}

func (f fixture) contains(text string, parts ...string) {
	f.T.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			f.T.Errorf("%q lacks %q", text, part)
		}
	}
}

func (f fixture) warns(sql, want string) {
	f.T.Helper()
	f.contains(strings.Join(f.Run(root, sql).Warnings, "\n"), want)
}

func TestWebhook_runsOnce(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Now())
	f := withTill(t, engine.Options{Now: now})
	const large = 1<<53 + 1
	f.deliver("handled", large)
	for _, change := range []func(){
		func() {},
		func() { move(400 * 24 * time.Hour); f.Close(); f.Open() },
		func() { f.Run(root, "DROP WEBHOOK pay"); f.deliver("refused", large); f.Run(root, createHook) },
		func() {
			if _, err := f.DB.Flush(t.Context(), "app", "webhook_events", ""); err != nil {
				t.Fatal(err)
			}
		},
	} {
		change()
		f.deliver("duplicate", large)
	}
	f.Run(root, "CREATE OR REPLACE WEBHOOK $1 VERIFY stripe SECRET $2 CALL app.add", "pay", "rotated")
	f.deliver("refused", 1)
	if got, err := f.post("PAY", "rotated", eventOf(large)); got != "duplicate" {
		t.Errorf("after a rotation the event is %s: %v", got, err)
	}
	f.wantTotal(large)
	f.Want(root, "pay", "SELECT webhook FROM app.webhook_events WHERE id_hash = SHA2($1, 256)",
		fmt.Sprint("evt_", large))
}

func TestWebhook_concurrentDuplicates(t *testing.T) {
	t.Parallel()
	f := withTill(t, engine.Options{})
	// This one writes no row that two deliveries could conflict on.
	f.Run(root, `CREATE SHARED TABLE app.log (id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT);
		CREATE PROCEDURE app.note(body JSON) DO (INSERT INTO log (n) VALUES (1));
		CREATE WEBHOOK note VERIFY stripe SECRET '`+secret+"' CALL app.note")
	var wg sync.WaitGroup
	var handled atomic.Int64
	for i := range 80 {
		wg.Go(func() {
			outcome, err := f.post([]string{"pay", "note"}[i%2], secret, eventOf(int64(i/16+1)))
			if err != nil {
				t.Error(err)
			} else if outcome == "handled" {
				handled.Add(1)
			}
		})
	}
	wg.Wait()
	f.wantTotal(15)
	f.Want(root, "5", "SELECT COUNT(*) FROM app.log")
	if n := handled.Load(); n != 10 {
		t.Errorf("%d deliveries were answered as handled", n)
	}
}

func TestWebhook_failureRecordsNothing(t *testing.T) {
	t.Parallel()
	f := withTill(t, engine.Options{})
	f.Run(root, "UPDATE app.till SET closed = TRUE")
	if err := f.deliver("failed", 5); !fault.Is(err, fault.Raised) || strings.Contains(err.Error(), "closed") {
		t.Errorf("the sender gets %v", err)
	}
	f.post("pay", "wrong", eventOf(5))
	f.contains(f.Rows(root, "SHOW WEBHOOKS"), "pay stripe app.add root", " 0 0 1 1 ",
		"RAISED: the till is closed", "does not match")
	f.Want(root, "1", "SELECT value FROM system.stats WHERE name = 'webhooks_failed'")
	f.Run(root, "UPDATE app.till SET closed = FALSE")
	f.deliver("handled", 5)
	f.wantTotal(5)

	f.Run(root, "CREATE OR REPLACE PROCEDURE app.add(body JSON) DO (UPDATE till SET total = body->>'$.name')")
	f.post("pay", secret, `{"id": "evt_6", "name": "Ada"}`)
	shown := f.Rows(root, "SHOW WEBHOOKS")
	if f.contains(shown, "procedure app.add, step 1", "(event evt_6)"); strings.Contains(shown, "Ada") {
		t.Errorf("the event is quoted: %s", shown)
	}
	f.post("pay", secret, `{"id": "Ada@example.com", "name": "Ada"}`)
	shown = f.Rows(root, "SHOW WEBHOOKS")
	if f.contains(shown, f.Rows(root, "SELECT SHA2('Ada@example.com', 256)")); strings.Contains(shown, "Ada") {
		t.Errorf("the event is quoted: %s", shown)
	}
	f.Run(root, "CREATE OR REPLACE PROCEDURE app.add(body JSON) DO (INSERT INTO till (id) VALUES (1))")
	f.deliver("failed", 6) // the procedure's own duplicate key is not a duplicate event
	f.Run(root, "CREATE OR REPLACE PROCEDURE app.add(body JSON) DO (SELECT 1)")
	f.deliver("handled", 6)
	f.deliver("duplicate", 6)
}

func TestWebhook_rights(t *testing.T) {
	t.Parallel()
	f := withTill(t, engine.Options{})
	readOnly := root
	readOnly.ReadOnly = true
	for _, id := range []engine.Identity{alice, enginetest.Service, readOnly} {
		f.Fails(id, fault.PermissionDenied, createHook)
		f.Fails(id, fault.PermissionDenied, "DROP WEBHOOK pay")
	}
	f.Fails(enginetest.Service, fault.PermissionDenied, "SHOW WEBHOOKS")
	f.Fails(enginetest.Service, fault.TableNotFound, "DELETE FROM app.webhook_events")

	f.Run(root, `CREATE USER 'app' WITH PASSWORD 'a-long-password' ROLE service;
		CREATE USER 'dana' WITH PASSWORD 'a-long-password' ROLE dba; DROP PROCEDURE app.add;
		CREATE TABLE app.notes (id INT PRIMARY KEY)`)
	f.Run(enginetest.Service, createAdd)
	f.Run(engine.Identity{Caller: "dana", Role: ident.RoleDBA}, createHook)
	f.Complete("ERASE USER 'dana'")
	f.deliver("handled", 1)
	if by := f.Run(root, "SHOW WEBHOOKS").Rows[0][3]; !by.IsNull() {
		t.Errorf("the erased creator is still %s", by.Text())
	}
	for _, rest := range []string{
		"DO (DELETE FROM webhook_events)", "SQL SECURITY INVOKER DO (SELECT 1)", "DO (INSERT INTO notes VALUES (1))",
	} {
		f.Run(enginetest.Service, "CREATE OR REPLACE PROCEDURE app.add(body JSON) "+rest)
		f.deliver("failed", 2)
	}
	f.Run(enginetest.Service, createAdd)
	f.Run(root, "DROP USER 'app'")
	f.deliver("failed", 2)
	f.contains(f.Rows(root, "SHOW WEBHOOKS"), "its definer was dropped; define it again")
}

func TestWebhook_dependencies(t *testing.T) {
	t.Parallel()
	f := withTill(t, engine.Options{})
	f.Fails(root, fault.AlreadyExists, strings.Replace(createHook, "OR REPLACE ", "", 1))
	f.Fails(root, fault.NotFound, createHook+"2")
	f.Fails(root, fault.NotFound, "DROP WEBHOOK other")
	f.Run(root, "DROP WEBHOOK IF EXISTS other")
	f.warns("CREATE OR REPLACE PROCEDURE app.add() DO (SELECT 1)", "webhook pay is now invalid")
	f.Fails(root, fault.InvalidParameter, createHook)
	f.warns("DROP PROCEDURE app.add", "webhook pay is now invalid")
	f.deliver("failed", 1)
	f.Run(root, createAdd)
	f.Run(root, "DROP WEBHOOK pay; DROP TABLE app.webhook_events")
	f.Run(root, "CREATE TABLE app.webhook_events (id INT PRIMARY KEY)")
	f.Fails(root, fault.InUse, createHook)
	f.Run(root, "DROP TABLE app.webhook_events")
	f.Run(root, createHook)
	f.deliver("handled", 1)

	f.Run(root, "CREATE NAMESPACE b; CREATE PROCEDURE b.add(body JSON) DO (DELETE FROM app.till)")
	moved := strings.Replace(createHook, "app.", "b.", 1)
	f.warns(moved, "recorded in app.webhook_events")
	f.warns(moved, "uses namespace app")
	f.Run(root, "DROP NAMESPACE b CASCADE")
	f.Want(root, "", "SHOW WEBHOOKS")
}

func TestWebhook_secretIsNeverShown(t *testing.T) {
	t.Parallel()
	f := withTill(t, engine.Options{SlowStatements: time.Nanosecond})
	var shown []string
	for _, rest := range []string{
		"p VERIFY %s", "p VERIFY stripe '%s' CALL app.add", "p VERIFY stripe SECRET %s CALL app.add",
		`p VERIFY stripe SECRET "%s" CALL app.add`, "p SECRET '%s'", "p VERIFY stripe SECRET 'a' '%s'",
		"p VERIFY standard SECRET '%s!' CALL app.add", "p VERIFY stripe SECRET '%s", "'%s!'",
	} {
		_, err := f.DB.Query(t.Context(), root, "CREATE WEBHOOK "+fmt.Sprintf(rest, secret))
		if err == nil {
			t.Fatalf("%s is accepted", rest)
		}
		shown = append(shown, err.Error())
	}
	for _, sql := range []string{"SHOW WEBHOOKS", "SELECT * FROM system.audit_log", "SELECT * FROM system.slow_queries"} {
		shown = append(shown, f.Rows(root, sql))
	}
	f.contains(shown[len(shown)-1], "WEBHOOK pay")
	for _, text := range shown {
		if strings.Contains(strings.ToLower(text), strings.ToLower(secret)) {
			t.Errorf("the secret is in %s", text)
		}
	}
	f.Close()
	if files := enginetest.FilesContaining(t, f.Dir, secret); len(files) > 0 {
		t.Errorf("the secret is in %v", files)
	}
}

func TestWebhook_restores(t *testing.T) {
	t.Parallel()
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	o := engine.Options{CredentialsKey: strings.Repeat("k", 32)}
	f := withTill(t, o)
	f.Run(root, storage)
	f.Complete("BACKUP DATABASE TO STORAGE safe PATH 'stream' CONTINUOUS")
	f.deliver("handled", 1)
	f.Complete("BACKUP DATABASE TO STORAGE safe")
	f.Complete("BACKUP NAMESPACE app TO STORAGE safe PATH 'one'")
	f.deliver("handled", 10)
	moment := time.Now().UTC().Add(2 * time.Millisecond)
	testkit.Eventually(t, "the moment has passed", func() bool {
		return time.Since(moment) > 2*time.Millisecond
	})
	until := " UNTIL '" + moment.Format("2006-01-02 15:04:05.000") + "'"
	f.deliver("handled", 100)
	f.Complete("BACKUP DATABASE TO STORAGE safe INCREMENTAL")

	// Whatever was restored, delivering all events again must give the same total.
	redeliver := func(f fixture, restored int) {
		t.Helper()
		for i, n := range []int64{1, 10, 100} {
			f.deliver(map[bool]string{true: "duplicate", false: "handled"}[i < restored], n)
		}
	}
	const from = " FROM STORAGE safe PATH 'backups'"
	f.contains(f.Complete("RESTORE NAMESPACE app AS copy"+from+until), "not restored under another name")
	f.Run(root, strings.Replace(createHook, "app.", "copy.", 1))
	redeliver(f, 2)
	f.Want(root, "111", "SELECT total FROM copy.till")
	f.Run(root, "DROP NAMESPACE app CASCADE")
	f.contains(f.Complete("RESTORE NAMESPACE app"+from), "their names are taken: pay")
	f.Run(root, "DROP NAMESPACE copy CASCADE")
	f.Close()

	for restore, events := range map[string]int{
		"DATABASE" + from: 3, "DATABASE" + from + until: 2,
		"DATABASE FROM STORAGE safe PATH 'stream'" + until: 2,
		"NAMESPACE app FROM STORAGE safe PATH 'one'":       1,
	} {
		next := open(t, o)
		next.Run(root, storage)
		next.contains(next.Complete("RESTORE "+restore), "1 webhooks")
		redeliver(next, events)
		next.wantTotal(111)
		next.Close()
	}

	otherKey := open(t, engine.Options{})
	otherKey.Run(root, storage)
	otherKey.contains(otherKey.Complete("RESTORE DATABASE"+from), "CREATE OR REPLACE WEBHOOK: pay")
	otherKey.deliver("failed", 1)
	otherKey.Run(root, createHook)
	redeliver(otherKey, 3)
}

func TestWebhook_stripeRecipe(t *testing.T) {
	t.Parallel()
	f := open(t, engine.Options{})
	f.Run(root, recipe(t, "# Incoming webhooks"))
	f.Run(root, "CREATE USER 'alice' WITH PASSWORD 'a-long-password'")
	f.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	pay := func(want, id, kind, payer string) {
		t.Helper()
		got, _ := f.post("payments", "whsec_...", fmt.Sprintf(`{"id": %q, "type": %q, "data": {"object": {
			"client_reference_id": %q, "amount_total": 500, "currency": "usd", "payment_status": "paid",
			"id": "cs_%[1]s"}}}`,
			id, kind, payer))
		if got != want {
			t.Errorf("event %s is %s, want %s: %s", id, got, want, f.Rows(root, "SHOW WEBHOOKS"))
		}
	}
	const completed = "checkout.session.completed"
	pay("handled", "evt_1", completed, "alice")
	pay("duplicate", "evt_1", completed, "alice")
	f.Complete("BACKUP DATABASE TO STORAGE safe")
	pay("handled", "evt_2", completed, "alice")
	pay("handled", "evt_3", "customer.created", "alice")
	pay("failed", "evt_4", completed, "nobody")
	if got, _ := f.post("payments", "whsec_...", `{"id": "evt_5", "type": "`+completed+`", "data": {"object":
		{"id": "cs_5", "amount_total": 500, "currency": "usd", "payment_status": "paid"}}}`); got != "failed" {
		t.Errorf("a payment without a payer is %s", got)
	}
	f.Want(alice, "1000", "SELECT cents FROM app.wallets")

	f.contains(f.Complete("RESTORE USER 'alice' FROM STORAGE safe"), "app.webhook_events")
	pay("duplicate", "evt_2", completed, "alice")
	f.Run(root, "DELETE FROM app.webhook_events WHERE id_hash = SHA2('evt_2', 256)")
	f.Run(root, "DELETE FROM app.checkouts WHERE session = 'cs_evt_2'")
	pay("handled", "evt_2", completed, "alice")
	f.Want(alice, "1000", "SELECT cents FROM app.wallets")
	f.contains(f.Rows(root, "SELECT actor FROM system.audit_log WHERE kind = 'CALL'"), "system")
}
