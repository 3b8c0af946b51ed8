package olddata_test

import (
	"archive/zip"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// answersOf04 asks about the features that release 0.4 added.
func answersOf04(s *server) string {
	r := &transcript{server: s}
	r.history()
	r.definitions()
	r.waysIn()
	r.splitBackup()
	return r.text
}

func (r *transcript) history() {
	r.section("history and labels")
	r.finn("SELECT * FROM ai.todos AS OF TIMESTAMP '" + r.saved("moment.txt") + "' ORDER BY id")
	r.add(regexp.MustCompile(`,"changed_at".*`).ReplaceAllString(r.ask("SHOW CHANGES IN ai.todos", "--as", "finn"), ""))
	for _, label := range []string{"cold", "tool", "redo", "overtaken", "mixed"} {
		r.add(match(`"undone":[0-9"]*`, r.ask("UNDO CHANGES LABEL '"+label+"'", "--as", "finn")))
	}
	r.finn("SELECT * FROM ai.todos ORDER BY id")
	r.finn("SELECT COUNT(*) FROM ai.todos", "--group", "desk")

	r.section("appended pieces")
	r.finn("UPDATE ai.answers SET content = CONCAT(content, ' more') WHERE id = 2")
	r.finn("SELECT id, LENGTH(content) AS bytes, RIGHT(content, 32) AS ending FROM ai.answers ORDER BY id")
}

func (r *transcript) definitions() {
	r.section("names, indexes and keys")
	const crm = "`my-crm`.`Größe 2`"
	r.finn("SELECT * FROM " + crm + " ORDER BY x")
	r.finn("SELECT x FROM " + crm + " WHERE LOWER(`reply-to`) = 'ann@example.org'")
	r.finn("SELECT x FROM " + crm + " WHERE `First Name` = 'anna'")
	for _, row := range []string{
		"2, '€URx', NULL, 'b', NULL", "2, NULL, 'hot@EXAMPLE.org', 'b', NULL", "0.25, NULL, NULL, 'b', NULL", "2, '€ux', NULL, 'b', 1",
	} {
		r.finn("INSERT INTO " + crm + " VALUES (" + row + ") RETURNING x")
	}
	r.finn("DELETE FROM ai.wallets")
	r.finn("INSERT INTO ai.wallets VALUES (1, 1)", "--group", "desk")
	for _, word := range []string{"header", "🎉"} {
		r.finn("SELECT LENGTH(path) AS found FROM ai.pages WHERE MATCH (body) AGAINST ('" + word + "')")
	}
	r.checkTables("ai.todos", "ai.answers", "ai.memories", "ai.pages", crm)

	r.section("RETAIN")
	r.finn("INSERT INTO ai.events VALUES (3, '2020-01-01 00:00:00')")
	testkit.Must(r.t, r.root, "ALTER TABLE ai.events ADD note TEXT") // starts the job
	r.awaitRows(`SELECT GROUP_CONCAT(id ORDER BY id) AS kept FROM ai."finn".events HAVING COUNT(*) < 3`)

	r.section("models and an embedding column")
	r.finn("SELECT id, e FROM ai.memories ORDER BY COSINE_DISTANCE(e, '[1, 2, 3]') LIMIT 3")
	r.add(r.field(`\w+`, r.shell("Some-pass-3141", "-u", "finn", "-c", "SHOW MODELS")) + "\n")
	r.sql("DROP MODEL mini")
	r.finn("UPDATE ai.memories SET body = NULL WHERE id = 1 RETURNING e")
	r.sql("SELECT name, status FROM system.flows WHERE name LIKE 'ai.%' ORDER BY name")
}

func (r *transcript) waysIn() {
	r.section("a webhook, and a visitor")
	r.sendEvent(1, "hook-secret-3141")
	r.sendEvent(2, "wrong")
	r.sendEvent(2, "hook-secret-3141")
	r.add(match("[0-9]* cents", r.post("/v1/api/call/ai.balance", `{"who": "finn"}`)))

	r.section("a suspension, an imported password and a second factor")
	r.logIn("locked", "")
	r.logIn("moved", "")
	r.logIn("tess", "")
	// The server's clock is ahead of this machine's if the data is younger.
	now, err := strconv.ParseInt(testkit.Must(r.t, r.root, "SELECT UNIX_TIMESTAMP()").Strings()[0][0], 10, 64)
	r.check(err)
	r.logIn("tess", blackbox.TOTPCode(r.saved("totp.txt"), time.Unix(now, 0).Add(blackbox.TOTPStep)))
	for range 2 {
		r.logIn("tess", r.saved("recovery.txt"))
	}

	r.section("a guest, a linked provider and push")
	guest := r.field("access_token", r.post("/v1/api/auth/refresh", `{"refresh_token": "`+r.saved("guest.txt")+`"}`))
	r.add(match("of a guest", r.post("/v1/api/sql", `{"sql": "SELECT title FROM ai.todos WHERE IS_GUEST()"}`,
		"Authorization", "Bearer "+guest)))
	ida := r.field("id", r.ask("SELECT id FROM system.users WHERE email = 'ida@example.com' AND email_verified"))
	r.add(r.field("subject", r.exported(ida, "linked_providers.ndjson")) + "\n")
	r.sql("SELECT user_id FROM system.push_subscriptions")
	push := r.get("/v1/api/push", blackbox.Basic("finn", "Some-pass-3141"), "")
	r.add(fmt.Sprintln(strings.Count(push, r.saved("push-key.txt"))))
}

func (r *transcript) splitBackup() {
	r.section("a split, and a backup across it")
	r.sql("SELECT COUNT(*) AS shards FROM system.shards")
	r.job("RESTORE NAMESPACE ai AS ai_then FROM STORAGE local PATH 'four'")
	r.job("RESTORE NAMESPACE `my-crm` AS crm_then FROM STORAGE local PATH 'four'")
	r.finn("SELECT * FROM ai_then.todos ORDER BY id")
	r.finn("SELECT id, e FROM ai_then.memories ORDER BY id")
	r.finn("SELECT RIGHT(content, 13) AS ending FROM ai_then.answers WHERE id = 2")
	r.finn("SELECT x FROM crm_then.`Größe 2` WHERE LOWER(`reply-to`) = 'hot@example.org'")
	r.sql("SELECT COUNT(*) FROM ai_then.webhook_events")
	r.job("RESTORE DATABASE FROM STORAGE local PATH 'four' VERIFY ONLY")
}

func (r *transcript) finn(sql string, flags ...string) { r.sql(sql, append(flags, "--as", "finn")...) }

func (r *transcript) sendEvent(n int, secret string) {
	body, mac := fmt.Sprintf(`{"n": %d, "payer": "finn"}`, n), hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(body))
	r.outcome(r.post("/v1/hooks/pay", body, "X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil))))
}

func (r *transcript) logIn(user, code string) {
	r.outcome(r.post("/v1/api/auth/login", fmt.Sprintf(`{"user": %q, "password": "Some-pass-3141", "code": %q}`, user, code)))
}

// exported returns one file of a user's export.
func (r *transcript) exported(user, name string) string {
	r.command("export", "--as", user)
	paths, err := filepath.Glob(filepath.Join(r.dir, "*.zip"))
	if err != nil || len(paths) != 1 {
		r.t.Fatalf("exports %v, %v", paths, err)
	}
	archive, err := zip.OpenReader(paths[0])
	r.check(err)
	defer archive.Close()
	text, err := fs.ReadFile(archive, name)
	r.check(err)
	return string(text)
}
