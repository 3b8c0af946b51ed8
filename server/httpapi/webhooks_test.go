package httpapi_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

const webhookSecret = "the-secret-of-the-webhook"

// createWebhook makes each event add its n to the row of its user in app.wallets.
func createWebhook(t *testing.T, s *servertest.Server, users ...string) {
	for _, user := range users {
		s.MustSQL(t, servertest.Root(), "CREATE USER $1 WITH PASSWORD 'a-long-password'", user)
	}
	s.MustSQL(t, servertest.Root(), `CREATE NAMESPACE app; CREATE TABLE app.wallets (id INT PRIMARY KEY, cents INT);
		CREATE PROCEDURE app.credit(body JSON) DO (RAISE 'no refunds' WHEN body->>'$.n' < 0;
			INSERT INTO app.@user(body->>'$.user').wallets VALUES (1, body->>'$.n')
			ON DUPLICATE KEY UPDATE cents = cents + VALUES(cents); SELECT 'private')`)
	s.MustSQL(t, servertest.Root(), "CREATE WEBHOOK git VERIFY github SECRET $1 CALL app.credit", webhookSecret)
}

func signedAsGitHub(body string) servertest.Header {
	mac := hmac.New(sha256.New, []byte(webhookSecret))
	mac.Write([]byte(body))
	return servertest.With("X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil)))
}

func TestAPI_webhook(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	createWebhook(t, s, "ana")
	const event, form = `{"user": "ana", "n": 5}`, "application/x-www-form-urlencoded; charset=utf-8"
	for _, c := range []struct {
		name, body, suffix, contentType string // the suffix is added after signing
		status                          int
		want                            string
	}{
		{"git", event, " ", "application/json", 401, "does not match"},
		{"git", event, "", "application/json; charset=utf-8", 200, `"outcome":"handled"`},
		{"git", "payload=" + url.QueryEscape(event), "", form, 200, `"outcome":"duplicate"`},
		{"git", `{"zen": "z", "hook_id": 1}`, "", "", 200, `"outcome":"ping"`},
		{"git", `{"user": "ana", "n": 1, "a": "` + strings.Repeat("a", 4<<20-40) + `"}`, "", "", 200, "handled"},
		{"git", `{"user": "ana", "n": -1}`, "", "", 500, "RAISED"},
		{"git", "{", "", "", 400, "not valid JSON"},
		{"other", event, "", "", 404, "no webhook"},
		{"git/x", event, "", "", 404, "no webhook"},
	} {
		res, body := s.Do(t, http.MethodPost, "/v1/hooks/"+c.name, strings.NewReader(c.body+c.suffix),
			signedAsGitHub(c.body), servertest.With("Content-Type", c.contentType))
		if text := string(body); res.StatusCode != c.status || !strings.Contains(text, c.want) ||
			strings.Contains(text, "private") || strings.Contains(text, "refunds") {
			t.Errorf("%s with %.40s: %s %s", c.name, c.body, res.Status, body)
		}
	}
	if got := fmt.Sprint(s.MustSQL(t, servertest.Root(), "SELECT cents FROM app.ana.wallets")[0].Rows); got != "[[6]]" {
		t.Errorf("the wallet has %s", got)
	}
	if log := s.Log.String(); !strings.Contains(log, "error=RAISED") ||
		regexp.MustCompile("(INFO|WARN).*no refunds").MatchString(log) || strings.Contains(log, webhookSecret) {
		t.Errorf("the log lacks the failure, or has its message or the secret:\n%s", log)
	}
}

func TestAPI_webhookBodyIsBounded(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_LIMITS_BODY_SIZE=64KiB", "KALAMDB_LIMITS_SQL_SIZE=64KiB")
	createWebhook(t, s)
	body := `"` + strings.Repeat("a", 64<<10) + `"`
	res, _ := s.Do(t, http.MethodPost, "/v1/hooks/git", strings.NewReader(body), signedAsGitHub(body))
	shown := fmt.Sprint(s.MustSQL(t, servertest.Root(), "SHOW WEBHOOKS")[0].Rows)
	if res.StatusCode != http.StatusRequestEntityTooLarge || !strings.Contains(shown, "larger than") {
		t.Errorf("the answer is %s, and SHOW WEBHOOKS has %s", res.Status, shown)
	}
}

// Each node gets every event at the same time, including those whose user's shard it lacks.
func TestAPI_webhookInCluster_system(t *testing.T) {
	nodes := servertest.StartNodes(t, 4, "KALAMDB_STORAGE_SHARDS=4")
	users := []string{"ana", "ben", "cy", "di", "ed", "flo"}
	createWebhook(t, nodes[0], users...)
	deliverAll := func(nodes []*servertest.Server, n int) {
		var wg sync.WaitGroup
		for _, user := range users {
			event := fmt.Sprintf(`{"user": %q, "n": %d}`, user, n)
			for _, s := range nodes {
				wg.Go(func() {
					servertest.Eventually(t, "the event is accepted", func() bool {
						res, body := s.Do(t, http.MethodPost, "/v1/hooks/git", strings.NewReader(event), signedAsGitHub(event))
						if res.StatusCode != http.StatusOK && res.StatusCode != http.StatusServiceUnavailable {
							t.Errorf("%s: %s %s", event, res.Status, body)
						}
						return res.StatusCode != http.StatusServiceUnavailable
					})
				})
			}
		}
		wg.Wait()
	}
	deliverAll(nodes, 1)
	if shown := fmt.Sprint(nodes[1].MustSQL(t, servertest.Root(), "SHOW WEBHOOKS")[0].Rows[0][6:9]); shown != "[6 18 0]" {
		t.Errorf("the nodes have handled, found duplicate and refused %s", shown)
	}
	if err := nodes[0].Stop(); err != nil {
		t.Fatal(err)
	}
	deliverAll(nodes[1:], 1)
	deliverAll(nodes[1:], 10)
	got := fmt.Sprint(nodes[2].MustSQL(t, servertest.Root(), "SELECT cents FROM app.*.wallets")[0].Rows)
	if got != "[[11] [11] [11] [11] [11] [11]]" {
		t.Errorf("the wallets have %s", got)
	}
}
