package greedy

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"

	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// schema has the objects that the examples in the table of statements name.
var schema = []string{
	"CREATE NAMESPACE IF NOT EXISTS chat",
	`CREATE TABLE IF NOT EXISTS chat.messages (id BIGINT AUTO_INCREMENT PRIMARY KEY, sender TEXT,
	   content TEXT) WITH (OWNERS = 'users', HISTORY = '1h')`,
	"CREATE TABLE IF NOT EXISTS chat.notes (id INT PRIMARY KEY, body TEXT) WITH (OWNERS = 'users')",
	"CREATE TABLE IF NOT EXISTS chat.marks (name TEXT PRIMARY KEY, n BIGINT) WITH (OWNERS = 'users')",
	`CREATE TABLE IF NOT EXISTS chat.pages (id INT PRIMARY KEY, title TEXT, body TEXT, data JSON,
	   INDEX by_title (title), FULLTEXT INDEX by_words (body)) WITH (OWNERS = 'users')`,
	`CREATE TABLE IF NOT EXISTS chat.posts (id INT PRIMARY KEY, body TEXT, who TEXT)
	   WITH (OWNERS = 'groups', AUTHOR = 'who')`,
	`CREATE STREAM TABLE IF NOT EXISTS chat.typing (name TEXT PRIMARY KEY, body TEXT)
	   WITH (TTL = '1h')`,
	"CREATE TABLE IF NOT EXISTS chat.honest (id INT PRIMARY KEY, n INT) WITH (OWNERS = 'users')",
	"CREATE OR REPLACE VIEW chat.texts AS SELECT id, content FROM chat.messages",
	`CREATE OR REPLACE PROCEDURE chat.say(words TEXT) DO (
	   INSERT INTO chat.messages (content) VALUES (words) RETURNING id)`,
	"CREATE OR REPLACE PROCEDURE chat.measure(words TEXT) DO (SELECT LENGTH(words))",
	"CREATE OR REPLACE PROCEDURE chat.paid(body JSON) DO (SELECT JSON_LENGTH(body))",
	"GRANT EXECUTE ON PROCEDURE chat.say TO user",
	"GRANT EXECUTE ON PROCEDURE chat.measure TO user",
	"CREATE OR REPLACE WEBHOOK payments VERIFY github SECRET 'not the guest''s' CALL chat.paid",
}

const password = "plum-Kettle-47"

type account struct{ id, token, refreshToken string }

// app holds the accounts of a run.
type app struct {
	guest    account
	member   account // has signed up, for what a guest may not do
	stranger account // whom the guest blocks
	group    string  // created by the guest
}

func (r *run) createApp(ctx context.Context) error {
	listener, err := net.Listen("tcp", r.Provider)
	if err != nil {
		return err
	}
	provider := httptest.NewUnstartedServer(issuertest.NewSignIn("oidc", "http://"+r.Provider))
	provider.Listener.Close()
	provider.Listener = listener
	provider.Start()
	context.AfterFunc(ctx, provider.Close) // the context ends with the run
	root := dba(r.Env)
	for _, sql := range schema {
		if _, err := root.Rows(ctx, sql); err != nil {
			return err
		}
	}
	g := r.newGuest(ctx, "set up")
	r.guest, r.stranger = g.newAccount("guest", nil), g.newAccount("guest", nil)
	r.member = g.signUp()
	g.account = r.guest
	r.group = g.value("CREATE GROUP")
	return g.err
}

func dba(env *harness.Env) *harness.Client {
	root := env.Client("greedy dba", "")
	root.Timeout = harness.Patience
	return root
}

func (g *guest) signUp() account {
	name := g.name()
	return g.newAccount("signup",
		object{"user": name, "password": password, "email": name + "@example.com"})
}

// newAccount signs up through a route under /v1/api/auth.
func (g *guest) newAccount(route string, body object) account {
	var tokens struct {
		Access  string `json:"access_token"`
		Refresh string `json:"refresh_token"`
	}
	if body == nil {
		body = object{}
	}
	previous := g.account
	defer func() { g.account = previous }()
	g.account = account{}
	got := g.prepare(func() reply {
		return g.http(http.MethodPost, "/v1/api/auth/"+route, jsonHeader(), g.encode(body))
	})
	if err := json.Unmarshal(got.body, &tokens); err != nil {
		g.fail(fmt.Errorf("read the tokens of a new account: %w", err))
	}
	g.account = account{token: tokens.Access, refreshToken: tokens.Refresh}
	g.account.id = g.value("SELECT CURRENT_USER()")
	return g.account
}

// freeQuota empties the tables that a kind has filled, so that the next kinds can write.
func (g *guest) freeQuota() error {
	for _, table := range g.filled {
		if _, err := dba(g.Env).Rows(g.ctx, "TRUNCATE TABLE chat."+table); err != nil {
			return err
		}
	}
	return nil
}
