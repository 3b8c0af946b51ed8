package procedurestmt_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

var anonymous = engine.Identity{Caller: principal.Visitor, Role: ident.RoleUser}

// publish creates a procedure as root, grants it to visitors, and returns the warnings of the grant.
func (s shop) publish(name, rest string) string {
	s.T.Helper()
	s.Run(root, "CREATE PROCEDURE app."+name+rest)
	return strings.Join(s.Run(root, "GRANT EXECUTE ON PROCEDURE app."+name+" TO visitor").Warnings, "\n")
}

func TestVisitor_rights(t *testing.T) {
	s := openBank(t)
	if _, err := ident.ParseUserID(string(principal.Visitor)); err == nil {
		t.Error("an account can have the id of visitors")
	}
	s.publish("me", "() DO (SELECT CURRENT_USER() IS NULL, COALESCE(CURRENT_USER(), 'nobody'), EMAIL_VERIFIED())")
	s.Want(alice, "false alice false", "CALL app.me()")
	s.Want(anonymous, "true nobody false", "CALL app.me()")
	s.Want(engine.Identity{Caller: "visitor", Role: ident.RoleUser}, "false visitor false", "CALL app.me()")
	s.Run(root, "ALTER GROUP 'team' ADD MEMBER 'alice'")
	s.Fails(alice, fault.PermissionDenied, "EXECUTE IN GROUP 'team' (CALL app.me())")
	for _, sql := range []string{"CALL app.of_user('alice')", "SELECT 1", "SHOW PROCEDURES", "BEGIN",
		"INSERT INTO app.wallets VALUES (1, 1)", "EXECUTE AS USER 'alice' (CALL app.me())"} {
		s.Fails(anonymous, fault.PermissionDenied, sql)
	}
	for name, step := range map[string]string{"plain": "SELECT * FROM wallets", "own": "DELETE FROM app.user.wallets",
		"inbox": "SELECT * FROM app.groups.wallets", "put": "INSERT INTO wallets VALUES (2, 2)"} {
		if warning := s.publish(name, "() DO ("+step+")"); !strings.Contains(warning, "app.@user(value).wallets") {
			t.Errorf("the grant of %s warns %q", name, warning)
		}
		mentions(t, s.Fails(anonymous, fault.UserRequired, "CALL app."+name+"()"), "ns.@user(value).t")
	}

	s.Fails(root, fault.Unsupported, "CREATE OR REPLACE PROCEDURE app.me() SQL SECURITY INVOKER DO (SELECT 1)")
	s.Run(root, "CREATE PROCEDURE app.invoker() SQL SECURITY INVOKER DO (SELECT 1)")
	s.Fails(root, fault.Unsupported, "GRANT EXECUTE ON PROCEDURE app.invoker TO visitor")

	s.Want(root, "visitor EXECUTE", "SHOW GRANTS ON PROCEDURE app.me")
	s.Want(root, "own rows\nvisitors", "SELECT scope FROM system.stranger_access WHERE name = 'app.me' ORDER BY 1")
	if got := s.Rows(root, "SHOW CREATE PROCEDURE app.me"); !strings.HasSuffix(got, "GRANT EXECUTE ON PROCEDURE app.me TO visitor") {
		t.Error(got)
	}
	if got := s.Run(root, "REVOKE EXECUTE ON PROCEDURE app.me FROM user").Warnings; len(got) != 1 {
		t.Errorf("the warnings of a REVOKE without effect: %q", got)
	}
	s.Run(root, "REVOKE EXECUTE ON PROCEDURE app.me FROM visitor")
	s.Fails(anonymous, fault.PermissionDenied, "CALL app.me()")
	s.Fails(alice, fault.PermissionDenied, "CALL app.me()")
}

// openLinks has the share links of docs/access/visitors.md. share returns a new link of alice.
func openLinks(t *testing.T) (s shop, share func() string) {
	s = openBank(t)
	s.Client(root).OK("", `CREATE USER TABLE app.messages (chat BIGINT, id BIGINT, body TEXT, PRIMARY KEY (chat, id));
		CREATE USER TABLE app.shares (token TEXT PRIMARY KEY DEFAULT (HEX(RANDOM_BYTES(16))), chat BIGINT NOT NULL)`)
	s.publish("shared_chat", `(sharer TEXT, secret TEXT) DO (
		STEP link SELECT chat FROM @user(sharer).shares WHERE token = secret;
		RAISE 'this link does not exist' WHEN STEP.link.chat IS NULL;
		SELECT id, body FROM @user(sharer).messages WHERE chat = STEP.link.chat ORDER BY id LIMIT 1000)`)
	return s, func() string {
		s.Run(alice, "REPLACE INTO app.messages VALUES (7, 1, 'hello'), (8, 1, 'private')")
		token := s.Rows(alice, "INSERT INTO app.shares (chat) VALUES (7) RETURNING token")
		s.Want(anonymous, "1 hello", openLink, token)
		s.Want(bob, "1 hello", openLink, token)
		return token
	}
}

const openLink = "CALL app.shared_chat('alice', ?)"

func TestVisitor_shareLinkEndsWithItsOwner(t *testing.T) {
	s, share := openLinks(t)
	ended := func(token string) {
		t.Helper()
		s.Fails(anonymous, fault.Raised, openLink, token)
		s.Fails(bob, fault.Raised, openLink, token)
	}
	token := share()
	ended("")
	ended(strings.ToLower(token) + "x")
	s.Fails(anonymous, fault.Raised, "CALL app.shared_chat('bob', ?)", token)
	s.Run(root, "ALTER USER 'alice' ACCOUNT LOCK")
	ended(token)
	s.Fails(bob, fault.UserNotFound, "CALL app.pay_user('alice')")
	s.Run(root, `CREATE PROCEDURE app.credit(event JSON) DO (
		INSERT INTO @user(event->>'$.customer').wallets VALUES (1, event->>'$.cents')
			ON DUPLICATE KEY UPDATE cents = cents + VALUES(cents))`)
	s.Run(root, `CALL app.credit('{"customer": "alice", "cents": 5}')`)
	s.Want(root, "105", "CALL app.of_user('alice')")
	s.Run(root, "ALTER USER 'alice' ACCOUNT UNLOCK")
	s.Want(anonymous, "1 hello", openLink, token)

	s.Run(alice, "DELETE FROM app.shares WHERE token = ?", token)
	ended(token)

	for _, sql := range []string{"DROP USER 'alice'", "ERASE USER 'alice'"} {
		token = share()
		s.Run(root, sql)
		ended(token)
		if strings.HasPrefix(sql, "DROP") {
			s.Run(root, "ERASE USER 'alice'")
		}
		testkit.Eventually(t, "the id is free", func() bool {
			_, err := s.DB.Query(t.Context(), root, "CREATE USER 'alice' WITH PASSWORD 'long enough'")
			return err == nil
		})
		share()
		ended(token)
	}
}

func TestVisitor_restore(t *testing.T) {
	s, share := openLinks(t)
	token := share()
	s.Run(root, "CREATE STORAGE archive TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	s.backUp("BACKUP NAMESPACE app TO STORAGE 'archive'")
	if got := s.RunJob("RESTORE NAMESPACE app AS old FROM STORAGE 'archive'", "completed"); !strings.Contains(got, "no grant to visitor") {
		t.Error(got)
	}
	s.Run(alice, "DELETE FROM app.shares")
	s.Want(root, "1 hello", "CALL old.shared_chat('alice', ?)", token)
	s.Fails(anonymous, fault.PermissionDenied, "CALL old.shared_chat('alice', ?)", token)
	s.Fails(root, fault.NotFound, "CALL old.of_user('alice')") // it names the namespace app

	s.Run(root, "DROP NAMESPACE app CASCADE")
	s.RunJob("RESTORE NAMESPACE app FROM STORAGE 'archive'", "completed")
	s.Want(anonymous, "1 hello", openLink, token)
}

func TestCall_argumentsByName(t *testing.T) {
	s := openShop(t)
	s.define("echo", "(n BIGINT, d DECIMAL(30, 2), b BYTES, j JSON, userName TEXT, f BOOLEAN) DO (SELECT n, d, HEX(b), j, userName, f)")
	const call = "CALL app.echo USING (?)"
	s.Want(alice, `9007199254740993 1234567890123456789012.25 00FF "12" 5 true`, call,
		`{"f": true, "n": 9007199254740993, "d": 1234567890123456789012.25, "b": "AP8=", "j": "12", "userName": "5"}`)
	s.Want(alice, `-9223372036854775808 0.10  {"n":9007199254740993} null false`, call,
		`{"n": "-9223372036854775808", "d": 0.1, "b": "", "j": {"n": 9007199254740993}, "username": "null", "f": false}`)
	const nulls = `"d": null, "b": null, "j": null, "f": null`
	for _, v := range s.Run(alice, call, `{"n": null, "userName": null, `+nulls+`}`).Rows[0] {
		if !v.IsNull() {
			t.Errorf("null became %s", v.Text())
		}
	}
	for members, want := range map[string]struct {
		code fault.Code
		text string
	}{
		`"n": 1`:                                   {fault.InvalidParameter, "username is missing"},
		`"n": 1, "userName": "", "x": 1`:           {fault.InvalidParameter, `named "x"`},
		`"n": 1, "n": 2, "userName": ""`:           {fault.MalformedRequest, "duplicate"},
		`"n": 1, "N": 2, "userName": ""`:           {fault.MalformedRequest, "twice"},
		`"n": 1.5, "userName": ""`:                 {fault.TypeMismatch, "argument n"},
		`"n": "one", "userName": ""`:               {fault.TypeMismatch, "parameter n"},
		`"n": true, "userName": ""`:                {fault.TypeMismatch, "argument n is a boolean"},
		`"n": 1, "userName": {}`:                   {fault.TypeMismatch, "argument username is an object"},
		`"n": 9223372036854775808, "username": ""`: {fault.ValueOutOfRange, "argument n"},
	} {
		mentions(t, s.Fails(alice, want.code, call, "{"+members+", "+nulls+"}"), want.text)
	}
	for _, object := range []any{nil, 1, "null", "[]", "{", "{} {}"} {
		s.Fails(alice, fault.MalformedRequest, call, object)
	}
	s.Fails(alice, fault.InvalidSQL, "CALL app.echo USING ()")
}
