package olddata_test

import (
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"os"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// answersOf03 asks about the features that release 0.3 added.
func answersOf03(s *server) string {
	r := &transcript{server: s}
	r.columnsAndSearch()
	r.rules()
	r.accountsAndGroups()
	r.flowsAndMigrations()
	r.backupAndExport()
	return r.text
}

func (r *transcript) columnsAndSearch() {
	r.section("columns, collations, a view, and a table that was rewritten and renamed")
	r.dora("SELECT *, hidden FROM shop.customers ORDER BY id")
	r.dora("SELECT * FROM shop.orders ORDER BY id")
	for _, condition := range []string{
		"email = 'ann@example.ORG'", "color = 'blue'", "name = 'anna'", "born > 1980 ORDER BY born DESC",
	} {
		r.dora("SELECT id FROM shop.customers WHERE " + condition)
	}
	r.dora("SELECT name FROM shop.cities ORDER BY name")
	r.dora("INSERT INTO shop.cities VALUES ('ZURICH')")
	r.dora("INSERT INTO shop.cities VALUES ('evora')")
	r.dora("INSERT INTO shop.customers (id, email) VALUES (4, 'BO@example.org')")
	r.dora("SELECT * FROM shop.visits")
	r.dora("SELECT * FROM shop.sums ORDER BY email")
	r.dora("SELECT * FROM app.texts ORDER BY thread, id")
	r.dora("INSERT INTO app.texts (id, thread, n) VALUES (9, 'a', 100)")
	r.dora("SELECT * FROM app.drafts")

	r.section("search")
	for _, query := range []string{"lisbon", "connected", "cafe", "京都", `"night train"`, "peng*", "walrus", "zeppelin"} {
		r.search("app", query)
	}
	r.dora("SELECT id FROM app.help WHERE MATCH (body) AGAINST ('Haus')")
	r.dora("SELECT id FROM app.notes ORDER BY COSINE_DISTANCE(embedding, '[1, 0, 0]') LIMIT 3")
	r.sql("CREATE VECTOR INDEX by_meaning ON app.notes (embedding)")
	r.checkTables("shop.customers", "shop.orders", "shop.cities", "app.notes", "app.help", "app.texts")
}

func (r *transcript) rules() {
	r.section("quotas")
	insert15 := "INSERT INTO shop.visits VALUES ('x')" + strings.Repeat(", ('x')", 14)
	r.dora(insert15 + ", ('x')")
	r.dora(insert15 + "; DELETE FROM shop.visits WHERE page <> 'home'")
	r.dora("CREATE GROUP")

	r.section("grants, policies and procedures")
	r.dora("UPDATE shop.wallets SET cents = 999")
	r.dora("UPDATE shop.orders SET price = 0")
	r.dora("INSERT INTO shop.orders (customer, item, price, n) VALUES (1, 'hat', 1, 10)")
	r.dora("CALL shop.buy('hat')")
	r.dora("CALL shop.buy('coat')")
	r.dora("CALL shop.refill()")
	r.add(r.shell("Viewer-pass-3141", "-u", "viewer", "-c", "DELETE FROM shop.prices"))

	r.section("counters and foreign keys")
	r.dora("INSERT INTO shop.customers (email) VALUES ('new@example.org') RETURNING IF(id > 4, 'unused', 'used before') AS id, color")
	r.dora("INSERT INTO shop.orders (customer, item, price, n) VALUES (4, 'hat', 1, 1)")
	r.dora("INSERT INTO shop.orders (customer, item, price, n) VALUES (1, 'shoe', 1, 1)")
	r.dora("DELETE FROM shop.customers WHERE id = 1; SELECT id FROM shop.orders")
}

func (r *transcript) accountsAndGroups() {
	r.section("accounts and profiles")
	r.sql("SELECT email, email_verified FROM system.users WHERE id = 'dora'")
	r.signUp("DORA", "other@example.com")
	r.signUp("other", "dora@EXAMPLE.com")
	r.signUp("friend", "friend@example.com")
	r.signUp("erased", "erased@example.com")
	r.signUp("emil", "emil@example.com")
	r.dora(`SELECT name FROM app."alice".profiles`)

	r.section("invitations, open and direct groups, and blocks")
	club := r.field(`\w+`, r.ask("JOIN GROUP BY INVITE '"+r.saved("invite.txt")+"'", "--as", "bob"))
	r.sql("JOIN GROUP BY INVITE '"+r.saved("invite.txt")+"'", "--as", "emil")
	r.sql("SELECT user_id, role FROM system.group_members WHERE group_id = '" + club + "' ORDER BY user_id")
	r.dora("SELECT _owner, name FROM app.@members.profiles ORDER BY _owner", "--group", club)
	r.sql("INSERT INTO app.lines (id, text) VALUES (50, 'from a reader') RETURNING sender", "--as", "bob", "--group", club)
	r.askDora("JOIN GROUP 'lobby'")
	r.sql("SELECT user_id, role FROM system.group_members WHERE group_id = 'lobby'")
	direct := r.field(`\w+`, r.askDora("OPEN DIRECT GROUP WITH 'bob'"))
	r.dora("SELECT text, sender FROM app.lines", "--group", direct)
	r.sql("INSERT INTO app.lines (id, text) VALUES (2, 'blocked')", "--as", "bob", "--group", direct)
}

func (r *transcript) flowsAndMigrations() {
	r.section("flows, their secrets, and a topic")
	r.awaitRows(`SELECT detail FROM app."emil".log`)
	r.dora("INSERT INTO app.log VALUES ('go', NULL)")
	r.awaitRows(`SELECT detail FROM app."dora".log WHERE what = 'digest'`)
	r.sql("SELECT flow, COUNT(*) AS waiting FROM system.flow_runs WHERE status = 'waiting' AND flow LIKE 'app.%' GROUP BY flow ORDER BY flow")
	// The stored secret is an API key, with which the flow calls this server.
	testkit.Must(r.t, r.root, `CREATE OR REPLACE FLOW app.call ON RUN DO (
		STEP me HTTP GET '`+r.root.URL+`/v1/api/auth/me' HEADERS (authorization = 'Bearer ${key}');
		INSERT INTO app."emil".log VALUES ('role', STEP.me.body->>'$.role')); RUN FLOW app.call`)
	r.awaitRows(`SELECT detail FROM app."emil".log WHERE what = 'role'`)
	r.add(match(`"key":"[0-9]*"`, r.ask("CONSUME FROM app.feed FROM EARLIEST LIMIT 1 WAIT '20s'")))

	r.section("migrations")
	migrations := r.t.TempDir()
	r.check(os.CopyFS(migrations, os.DirFS(folder+"/d955520c/migrations")))
	r.check(os.WriteFile(migrations+"/0003_shoe.sql", []byte("INSERT INTO shop.prices VALUES ('shoe', 70);"), 0o600))
	r.command("migrate", migrations)
	r.sql("SELECT * FROM shop.prices ORDER BY id")
}

func (r *transcript) backupAndExport() {
	r.section("an incremental backup")
	r.job("RESTORE NAMESPACE shop AS shop_then FROM STORAGE local PATH 'chain'")
	r.job("RESTORE NAMESPACE app AS app_then FROM STORAGE local PATH 'chain'")
	r.dora("SELECT * FROM shop_then.sums ORDER BY email")
	r.dora("UPDATE shop_then.wallets SET cents = 999")
	r.dora("SELECT * FROM app_then.texts ORDER BY thread, id")
	r.search("app_then", "lisbon")

	r.section("the export")
	var body strings.Builder
	form := multipart.NewWriter(&body)
	r.check(form.WriteField("sql", "IMPORT USER DATA FROM FILE('e.zip') AS 'copy'"))
	file, err := form.CreateFormFile("file:e.zip", "e.zip")
	r.check(err)
	_, err = io.WriteString(file, r.saved("export.zip"))
	r.check(errors.Join(err, form.Close()))
	r.post("/v1/api/sql", body.String(), "Content-Type", form.FormDataContentType(), "Authorization", r.root.Authorization)
	r.awaitRows("SELECT status FROM system.jobs WHERE kind = 'import' AND status IN ('completed', 'failed')")
	r.sql("SELECT * FROM shop.sums ORDER BY email", "--as", "copy")
	r.sql("SELECT id, body FROM app.notes ORDER BY id", "--as", "copy")
}

// askDora signs in as dora, so that her role's rights and quotas apply.
func (r *transcript) askDora(sql string, flags ...string) string {
	return r.shell("Dora-pass-3141", append(flags, "-u", "dora", "-c", sql)...)
}

func (r *transcript) dora(sql string, flags ...string) { r.add(r.askDora(sql, flags...)) }

func (r *transcript) search(namespace, query string) {
	r.dora("SELECT GROUP_CONCAT(id ORDER BY id) AS ids FROM " + namespace + ".notes " +
		"WHERE MATCH (title, body) AGAINST ('" + query + "' IN BOOLEAN MODE)")
}

func (r *transcript) signUp(user, email string) {
	r.outcome(r.post("/v1/api/auth/signup", fmt.Sprintf(`{"user": %q, "password": "Some-pass-3141", "email": %q}`, user, email)))
}
