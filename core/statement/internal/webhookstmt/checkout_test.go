package webhookstmt_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

// withCheckout returns a database with a recipe's schema and the user alice.
func withCheckout(t *testing.T, schema string) fixture {
	f := open(t, engine.Options{})
	f.Run(root, schema)
	f.Run(root, "CREATE OR REPLACE WEBHOOK payments VERIFY stripe SECRET $1 CALL app.paid", secret)
	f.Run(root, "CREATE USER 'alice' WITH PASSWORD 'a-long-password'")
	return f
}

// report delivers a new event about a session of alice for 500 cents, which must be acknowledged.
func (f fixture) report(session, kind, status string) {
	f.T.Helper()
	got, err := f.post("payments", secret, fmt.Sprintf(`{"id": "evt_%s", "type": "checkout.session.%s",
		"data": {"object": {"id": %q, "payment_status": %q, "client_reference_id": "alice",
		"amount_total": 500, "currency": "usd"}}}`, rand.Text(), kind, session, status))
	if got != "handled" {
		f.T.Errorf("%s of %s is %s: %v", kind, session, got, err)
	}
}

func TestWebhook_recipesCreditASessionOnce(t *testing.T) {
	t.Parallel()
	wallets := recipe(t, "# Incoming webhooks")
	unassigned := wallets + recipe(t, "### Payments without a user")
	publicApp, _, _ := strings.Cut(sqlInPage(t, "start/public-app.md", "## The schema"), "CREATE WEBHOOK")
	for _, c := range []struct{ name, schema, table string }{
		{"wallets", wallets, "app.alice.wallets"},
		{"the public app", publicApp, "app.alice.credits"},
		{"a known payer", unassigned, "app.alice.wallets"},
		{"a dropped payer", unassigned, "app.unassigned"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := withCheckout(t, c.schema)
			if c.table == "app.unassigned" {
				f.Run(root, "DROP USER 'alice'")
			}
			total := "SELECT COALESCE(SUM(cents), 0) FROM " + c.table
			f.report("cs_delayed", "completed", "unpaid")
			f.report("cs_failed", "completed", "unpaid")
			f.report("cs_failed", "async_payment_failed", "unpaid")
			f.Want(root, "0", total)
			f.report("cs_delayed", "async_payment_succeeded", "paid")
			f.report("cs_delayed", "async_payment_succeeded", "paid")
			f.report("cs_delayed", "completed", "paid")
			f.Want(root, "500", total)

			for round := range 10 {
				var wg sync.WaitGroup
				for i := range 6 {
					wg.Go(func() { f.report(fmt.Sprint("cs_", 2*round+i%2), "completed", "paid") })
				}
				wg.Wait()
			}
			f.Want(root, "10500", total)

			f.Complete("ERASE USER 'alice'")
			f.report("cs_delayed", "completed", "paid")
			if c.name == "a known payer" {
				f.Want(root, "0", "SELECT COUNT(*) FROM app.unassigned")
			}
		})
	}
}

func TestWebhook_upgradeGuideFindsDoubleCredits(t *testing.T) {
	t.Parallel()
	f := withCheckout(t, recipe(t, "# Incoming webhooks"))
	f.Run(root, "INSERT INTO app.alice.wallets VALUES (1, 1000)")
	f.Run(root, `CREATE SHARED TABLE app.stripe_sessions (session TEXT PRIMARY KEY, payer TEXT, cents BIGINT);
		INSERT INTO app.stripe_sessions VALUES ('cs_old', 'alice', 500), ('cs_new', 'alice', 500)`)
	f.report("cs_new", "completed", "paid")
	seed, find, _ := strings.Cut(sqlInPage(t, "changelog/0.5.0.md", "### Stripe payments"), ";")
	f.Run(root, seed)
	f.report("cs_old", "completed", "paid")
	f.Want(root, "alice 1500 1000", find)
}
