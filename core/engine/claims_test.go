package engine_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

const claimsSchema = `CREATE NAMESPACE app;
	CREATE TABLE app.paid (id INT PRIMARY KEY);
	CREATE POLICY pro ON app.paid CHECK (TOKEN_CLAIM('plan') = 'pro');
	CREATE TABLE app.posts (id INT PRIMARY KEY);
	CREATE POLICY verified ON app.posts CHECK (EMAIL_VERIFIED());
	CREATE PROCEDURE app.facts() DO (SELECT CONCAT_WS(' ', EMAIL_VERIFIED() + 0, TOKEN_CLAIM('plan')));
	GRANT EXECUTE ON PROCEDURE app.facts TO user`

func signIn(t *testing.T, db *engine.Engine, p *issuertest.Provider, sub string, claims issuertest.Object) engine.Identity {
	t.Helper()
	id, err := db.Auth().Verify(t.Context(), p.Token(sub, claims))
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func verifiedPro(email string) issuertest.Object {
	return issuertest.Object{"plan": "pro", "email": email, "email_verified": true}
}

func newClaimsFixture(t *testing.T) (f *enginetest.Fixture, p *issuertest.Provider, ana, ben engine.Identity) {
	t.Helper()
	p = issuertest.Start(t, "EdDSA")
	f = enginetest.New(t, t.TempDir(), engine.Options{Issuers: issuersOf(p), Shards: 2})
	f.Run(root, claimsSchema)
	return f, p, signIn(t, f.DB, p, "ana", verifiedPro("ana@example.com")),
		signIn(t, f.DB, p, "ben", issuertest.Object{"plan": "Pro", "email": "ben@example.com"})
}

func TestCallerFacts_Values(t *testing.T) {
	t.Parallel()
	f, p, _, _ := newClaimsFixture(t)
	id := signIn(t, f.DB, p, "cy", issuertest.Object{
		"https://example.com/org": "a\"é", "big": 9007199254740993, "admin": true, "roles": []string{"a", "b"},
		"meta": issuertest.Object{"plan": "pro"},
	})
	for expression, want := range map[string]string{
		"TOKEN_CLAIM('https://example.com/org')": `a"é`,
		"TOKEN_CLAIM('big')":                     "9007199254740993",
		"TOKEN_CLAIM('admin')":                   "true",
		"TOKEN_CLAIM('Admin') IS NULL":           "true",
		"TOKEN_CLAIM(NULL) IS NULL":              "true",
		"TOKEN_CLAIM(CONCAT('s', 'ub'))":         "cy",

		"JSON_CONTAINS(TOKEN_CLAIM('roles'), '\"b\"') + 0":          "1",
		"JSON_UNQUOTE(JSON_EXTRACT(TOKEN_CLAIM('meta'), '$.plan'))": "pro",
	} {
		f.Want(id, want, "SELECT "+expression)
	}
	f.Want(enginetest.Alice, "0", "CALL app.facts()") // has neither a token nor an account
}

func TestCallerFacts_AreNotSharedBetweenUsers(t *testing.T) {
	t.Parallel()
	f, _, ana, ben := newClaimsFixture(t)
	f.Run(root, `CREATE SHARED TABLE app.plans (name VARCHAR(9) COLLATE utf8mb4_0900_ai_ci ENFORCED PRIMARY KEY)
			WITH (ACCESS = 'public');
		INSERT INTO app.plans VALUES ('pro');
		CREATE VIEW app.mine AS SELECT TOKEN_CLAIM('plan') AS plan`)
	for _, id := range []string{"1", "2"} { // the second round uses cached plans
		for _, table := range []string{"paid", "posts"} {
			f.Run(ana, "INSERT INTO app."+table+" VALUES ("+id+")")
			f.Fails(ben, fault.PermissionDenied, "INSERT INTO app."+table+" VALUES ("+id+")")
		}
		for sql, want := range map[string][2]string{
			"CALL app.facts()":          {"1 pro", "0 Pro"},
			"SELECT plan FROM app.mine": {"pro", "Pro"},

			"SELECT COUNT(*) FROM app.plans WHERE name = TOKEN_CLAIM('plan')": {"1", "0"},
			"SELECT 'pro' LIKE TOKEN_CLAIM('plan')":                           {"true", "false"},
		} {
			f.Want(ana, want[0], sql)
			f.Want(ben, want[1], sql)
		}
	}
	for _, call := range []string{"TOKEN_CLAIM('plan')", "EMAIL_VERIFIED()"} {
		_, err := f.DB.Subscribe(t.Context(), ana, engine.Subscription{SQL: "SELECT id, " + call + " FROM app.paid"})
		if name, _, _ := strings.Cut(call, "("); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("a live query with %s: %v", call, err)
		}
		for _, column := range []string{"CHECK (s = " + call + ")", "AS (" + call + ")", "DEFAULT (" + call + ")"} {
			f.Fails(root, fault.Unsupported, "CREATE TABLE app.t (id INT PRIMARY KEY, s TEXT "+column+")")
		}
	}
}

func TestCallerFacts_ActingForAUser(t *testing.T) {
	t.Parallel()
	f, p, ana, ben := newClaimsFixture(t)
	signIn(t, f.DB, p, "worker", nil)
	f.Run(root, "ALTER USER 'idp:worker' SET ROLE service")
	worker := signIn(t, f.DB, p, "worker", verifiedPro("worker@example.com"))
	f.Want(worker, "1 pro", "CALL app.facts()")

	f.Run(worker, "EXECUTE AS USER 'idp:ana' (INSERT INTO app.posts VALUES (1))")
	f.Fails(worker, fault.PermissionDenied, "EXECUTE AS USER 'idp:ben' (INSERT INTO app.posts VALUES (1))")
	for user, want := range map[ident.UserID]string{ana.Caller: "1", ben.Caller: "0"} {
		worker.As = user
		f.Want(worker, want, "CALL app.facts()")
		f.Fails(worker, fault.PermissionDenied, "INSERT INTO app.paid VALUES (1)")
	}
}

func TestCallerFacts_Imports(t *testing.T) {
	t.Parallel()
	f, _, _, _ := newClaimsFixture(t)
	copyTo := func(user ident.UserID, want string) {
		t.Helper()
		by := engine.Identity{Caller: root.Caller, Role: root.Role, As: user, Claims: `{"plan": "pro"}`}
		job := f.Job(by, "COPY USER 'source' TO '"+string(user)+"'")
		if got := f.Rows(root, "WAIT FOR JOB '"+job+"'"); !strings.Contains(got, want) {
			t.Errorf("the copy to %s is %s, want %s", user, got, want)
		}
	}
	f.Run(root, `INSERT INTO app."source".posts VALUES (1)`)
	copyTo("idp:ana", " completed ")
	copyTo("idp:ben", "policy verified")
	f.Run(root, `INSERT INTO app."source".paid VALUES (1)`)
	copyTo("idp:ana", "policy pro")
}

func TestCallerFacts_FollowTheAddress(t *testing.T) {
	t.Parallel()
	f, p, ana, _ := newClaimsFixture(t)
	now := p.Now().Unix()
	borrowed := signIn(t, f.DB, p, "eve", issuertest.Object{"email": "boss@corp.example", "email_verified": false, "iat": now - 9})
	own := signIn(t, f.DB, p, "eve", verifiedPro("eve@example.com"))
	f.Want(own, "1 pro", "CALL app.facts()")
	f.Want(borrowed, "0", "CALL app.facts()")
	f.Want(signIn(t, f.DB, p, "eve", issuertest.Object{"email": "", "iat": now - 9}), "0", "CALL app.facts()")

	c := f.Client(ana)
	c.OK("", "BEGIN; INSERT INTO app.posts VALUES (1)")
	f.Run(root, "ALTER USER 'idp:ana' SET EMAIL 'other@example.com'")
	c.Refused(fault.PermissionDenied, "INSERT INTO app.posts VALUES (2)")
}

func TestCallerFacts_AreValidatedAtCommit(t *testing.T) {
	t.Parallel()
	f, p, _, _ := newClaimsFixture(t)
	f.Run(root, `CREATE TABLE app.gifts (id INT PRIMARY KEY);
		CREATE PROCEDURE app.claim() DO (RAISE 'unverified' WHEN NOT EMAIL_VERIFIED(); INSERT INTO gifts VALUES (1));
		GRANT EXECUTE ON PROCEDURE app.claim TO user`)
	for sub, write := range map[string]string{"policy": "INSERT INTO app.posts VALUES (1)", "procedure": "CALL app.claim()"} {
		id := signIn(t, f.DB, p, sub, verifiedPro(sub+"@example.com"))
		c := f.Client(id)
		c.OK("", "BEGIN; "+write)
		f.Run(root, "ALTER USER 'idp:"+sub+"' SET EMAIL 'other@example.com'")
		c.Refused(fault.TransactionConflict, "COMMIT")
		f.Want(id, "0", "SELECT (SELECT COUNT(*) FROM app.posts) + (SELECT COUNT(*) FROM app.gifts)")

		c = f.Client(signIn(t, f.DB, p, sub+"2", verifiedPro(sub+"2@example.com")))
		c.OK("", "BEGIN; "+write)
		f.Run(root, "ALTER USER 'idp:"+sub+"' SET EMAIL 'third@example.com'") // another account
		c.OK("", "COMMIT")
	}
}

func testClusterCallerFacts(t *testing.T) {
	p := issuertest.Start(t, "EdDSA")
	ns := newNodes(t, 3)
	ns.adjust = func(_ ident.NodeID, o *engine.Options) { o.Issuers = issuersOf(p) }
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.until(1, root, "SELECT COUNT(*) FROM system.nodes WHERE state = 'member'", "[3 ]")
	run := func(at ident.NodeID, id engine.Identity, sql string) error {
		return ns.engine(at).Execute(t.Context(), id, engine.Request{SQL: sql}, func(*engine.Result) error { return nil })
	}
	if err := run(1, root, claimsSchema); err != nil {
		t.Fatal(err)
	}
	for at := range ident.NodeID(3) { // two of the nodes forward each write
		key := string(rune('1' + at))
		issued := p.Now().Unix() - 100 + 10*int64(at) // tokens of one second must not disagree
		claims := verifiedPro(key + "@example.com")
		claims["iat"] = issued
		verified := signIn(t, ns.engine(at+1), p, "ana", claims)
		for _, sql := range []string{"INSERT INTO app.paid VALUES (" + key + ")", "INSERT INTO app.posts VALUES (" + key + ")"} {
			if err := run(at+1, verified, sql); err != nil {
				t.Errorf("node %d: %s: %v", at+1, sql, err)
			}
		}
		open := ns.engine(at + 1).NewSession()
		defer open.Close()
		inside := func(sql string) error {
			return ns.engine(at+1).Execute(t.Context(), verified, engine.Request{SQL: sql, Session: open},
				func(*engine.Result) error { return nil })
		}
		if err := inside("BEGIN; INSERT INTO app.posts VALUES (9)"); err != nil {
			t.Fatal(err)
		}
		ns.must((at+1)%3+1, root, "ALTER USER 'idp:ana' SET EMAIL 'dba@example.com'")
		if err := inside("COMMIT"); !fault.Is(err, fault.TransactionConflict) {
			t.Errorf("node %d: COMMIT after another node has changed the address: %v", at+1, err)
		}
		plain := signIn(t, ns.engine(at+1), p, "ana", issuertest.Object{"email": "new@example.com", "iat": issued + 5})
		for _, sql := range []string{"DELETE FROM app.paid", "DELETE FROM app.posts"} {
			if err := run(at+1, plain, sql); !fault.Is(err, fault.PermissionDenied) {
				t.Errorf("node %d: %s: %v", at+1, sql, err)
			}
		}
	}
}
