package webhookstmt_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// recipe returns the guide's first SQL after a heading.
func recipe(t *testing.T, heading string) string {
	return sqlInPage(t, "background/webhooks.md", heading)
}

func sqlInPage(t *testing.T, path, heading string) string {
	page, err := os.ReadFile("../../../../docs/" + path)
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), heading)
	_, text, _ = strings.Cut(text, "```sql")
	_, text, _ = strings.Cut(text, "\n")
	text, _, _ = strings.Cut(text, "```")
	return text
}

func TestWebhook_keepsItsEventsTable(t *testing.T) {
	t.Parallel()
	f := withTill(t, engine.Options{})
	f.deliver("handled", 1)
	f.Run(root, `CREATE NAMESPACE b; CREATE SHARED TABLE b.webhook_events LIKE app.webhook_events;
		CREATE SHARED TABLE app.names (name VARCHAR(255) PRIMARY KEY)`)
	const alter = "ALTER TABLE app.webhook_events "
	for _, sql := range []string{
		"TRUNCATE TABLE app.webhook_events", "DROP TABLE app.webhook_events",
		"DROP TABLE app.till, app.webhook_events", "RENAME TABLE app.webhook_events TO app.old",
		"RENAME TABLE app.webhook_events TO app.old, b.webhook_events TO app.webhook_events",
		alter + "RENAME TO app.old", alter + "DROP COLUMN received", alter + "RENAME COLUMN id_hash TO h",
		alter + "MODIFY id_hash VARCHAR(8) NOT NULL", alter + "MODIFY received INT NOT NULL",
		alter + "DROP PRIMARY KEY, ADD PRIMARY KEY (webhook, id_hash, received)",
		alter + "ADD CHECK (webhook = 'pay')", alter + "ADD FOREIGN KEY (webhook) REFERENCES app.names (name) ENFORCED",
		"CREATE UNIQUE INDEX one ON app.webhook_events (webhook)",
	} {
		f.contains(fmt.Sprint(f.Fails(root, fault.InUse, sql)), "webhook pay", "drop the webhook first")
	}
	f.Run(root, alter+"ADD COLUMN note INT DEFAULT 0")
	f.Fails(root, fault.InUse, alter+"MODIFY note INT NOT NULL")
	f.Run(root, "CREATE INDEX by_time ON app.webhook_events (received)")
	f.Run(root, "TRUNCATE TABLE b.webhook_events; DROP TABLE b.webhook_events")
	f.deliver("duplicate", 1)
	f.deliver("handled", 2)
	f.wantTotal(3)
	f.Run(root, "DROP WEBHOOK pay; TRUNCATE TABLE app.webhook_events")
}

func TestWebhook_miscopiedSecrets(t *testing.T) {
	t.Parallel()
	f := withTill(t, engine.Options{})
	const create = "CREATE OR REPLACE WEBHOOK pay VERIFY %s SECRET $1 CALL app.add"
	for _, verify := range []string{"stripe", "github", "standard"} {
		for _, form := range []string{" %s", "%s ", "%s\n", "%s\r\n", "\t%s", "%s\u00a0", "\ufeff%s"} {
			err := f.Fails(root, fault.InvalidParameter, fmt.Sprintf(create, verify), fmt.Sprintf(form, "whsec_YWJj"))
			f.contains(fmt.Sprint(err), "starts or ends with a space")
		}
	}
	stripe := fmt.Sprintf(create, "stripe")
	for _, key := range []string{"sk_live_a", "rk_test_a", "pk_test_a"} {
		f.contains(fmt.Sprint(f.Fails(root, fault.InvalidParameter, stripe, key)), "API key")
	}
	f.deliver("handled", 1)
	f.contains(fmt.Sprint(f.Run(root, stripe, "Zq7vKx31Lm").Warnings), "does not start with whsec_")
	for verify, text := range map[string]string{"stripe": secret, "github": "sk_two words"} {
		if w := f.Run(root, fmt.Sprintf(create, verify), text).Warnings; len(w) > 0 {
			t.Errorf("a good secret for %s has the warnings %q", verify, w)
		}
	}
}

func (f fixture) problem() string {
	if v := f.Run(root, "SHOW WEBHOOKS").Rows[0][5]; !v.IsNull() {
		return v.Text()
	}
	return ""
}

func TestWebhook_invalidStepIsAProblem(t *testing.T) {
	t.Parallel()
	f := withTill(t, engine.Options{})
	for change, undo := range map[string]string{
		"ALTER TABLE app.till RENAME TO app.t2":               "RENAME TABLE app.t2 TO app.till",
		"ALTER TABLE app.till RENAME COLUMN total TO takings": "ALTER TABLE app.till RENAME COLUMN takings TO total",
	} {
		f.warns(change, "webhook pay is now invalid: procedure app.add (step 1)")
		f.contains(f.problem(), "procedure app.add (step 1) can't run")
		f.warns(createHook, "deliveries will fail")
		if w := f.Run(root, undo).Warnings; len(w) > 0 || f.problem() != "" {
			t.Errorf("after %s the warnings are %q, and the problem is %q", undo, w, f.problem())
		}
	}
}

func TestWebhook_paymentsWithoutAUser(t *testing.T) {
	t.Parallel()
	f := open(t, engine.Options{})
	f.Run(root, recipe(t, "# Incoming webhooks"))
	f.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	for _, user := range []string{"alice", "dropped", "erased"} {
		f.Run(root, "CREATE USER $1 WITH PASSWORD 'a-long-password'", user)
	}
	f.Run(root, "DROP USER 'dropped'")
	f.Complete("ERASE USER 'erased'")
	pay := func(want string, n int, status, payer string) {
		t.Helper()
		got, _ := f.post("payments", "whsec_...", fmt.Sprintf(`{"id": "evt_%d", "type": "checkout.session.completed",
			"data": {"object": {"id": "cs_%[1]d", "payment_status": %q, "client_reference_id": %s,
			"amount_total": 500, "currency": "usd"}}}`, n, status, payer))
		if got != want || f.problem() != "" {
			t.Errorf("event %d is %s, want %s: %s", n, got, want, f.Rows(root, "SHOW WEBHOOKS"))
		}
	}
	pay("failed", 1, "paid", "null")
	f.contains(f.Rows(root, "SHOW WEBHOOKS"), "USER_NOT_FOUND", "(event evt_1)")
	f.Complete("BACKUP DATABASE TO STORAGE safe")

	f.Run(root, recipe(t, "### Payments without a user"))
	for i, payer := range []string{"null", `"dropped"`, `"erased"`, `"nobody"`, `"alice"`} {
		pay("handled", i+1, "paid", payer)
		pay("handled", i+11, "unpaid", payer)
	}
	f.Want(root, "cs_1,cs_2,cs_3,cs_4 2000",
		"SELECT GROUP_CONCAT(session ORDER BY session), SUM(cents) FROM app.unassigned")
	f.Want(alice, "500", "SELECT cents FROM app.wallets")

	f.Complete("RESTORE NAMESPACE app AS copy FROM STORAGE safe")
	f.Run(root, "CREATE OR REPLACE WEBHOOK payments VERIFY stripe SECRET 'whsec_...' CALL copy.paid")
	pay("handled", 5, "paid", `"alice"`)
	f.Run(root, "GRANT SELECT ON copy.wallets TO user") // the copy of a STRICT namespace is closed
	f.Want(alice, "500", "SELECT cents FROM copy.wallets")
}
