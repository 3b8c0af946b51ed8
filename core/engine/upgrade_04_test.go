package engine_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func testClusterRelease04WaitsForUpgrade(t *testing.T) {
	ns, reads := newNodes(t, 1), command.Release03
	ns.adjust = func(_ ident.NodeID, o *engine.Options) {
		o.Cluster.Reads, o.Jobs.Backoff, o.Models.Hosts = reads, time.Millisecond, []string{"models.invalid"}
	}
	ns.start(1, ns.list, false)
	ns.until(1, root, "SELECT state FROM system.nodes", "[member ]")
	ns.stop(1)
	reads = command.MaxVersion()
	ns.start(1, ns.list, false)
	ns.must(1, root, `CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, at DATETIME);
		CREATE TABLE app.votes (who TEXT PRIMARY KEY, n INT) WITH (AUTHOR = 'who')`)
	ns.must(1, root, "CREATE GROUP 'g'")
	ns.must(1, root, "CREATE PROCEDURE app.old() DO (SELECT 1)")
	ns.must(1, root, "CREATE PROCEDURE app.on_event(body JSON) DO (SELECT 1)")
	ns.must(1, root, "ALTER GROUP 'g' ADD MEMBER 'alice'")
	ns.must(1, alice, "EXECUTE IN GROUP 'g' (INSERT INTO app.votes (n) VALUES (1))")
	statements := []string{
		"CREATE TABLE app.r (id INT PRIMARY KEY, at DATETIME) WITH (RETAIN = '1d', RETAIN_BY = 'at')",
		"ALTER TABLE app.t SET (RETAIN = '1d', RETAIN_BY = 'at')",
		"CREATE TABLE app.kept (id INT PRIMARY KEY) WITH (HISTORY = '1d')",
		"ALTER TABLE app.t SET (HISTORY = '1d')",
		"CREATE TABLE app.floats (d DOUBLE PRIMARY KEY)",
		"CREATE TABLE app.lowered (id INT PRIMARY KEY, s TEXT, INDEX ((LOWER(s))))",
		"CREATE TABLE app.o (id INT PRIMARY KEY) WITH (OWNERS = 'users')",
		"ALTER TABLE app.t SET (OWNERS = 'groups')",
		"INSERT INTO app.*.t (_owner, id) VALUES ('g', 1)",
		"CREATE USER 'moved' WITH PASSWORD HASH 'pbkdf2_sha1$2$salt$6mwBTcctb4zNHtkqzh1B8NjeiVc='",
		"CREATE USER 'locked' ACCOUNT LOCK",
		"CREATE MODEL m WITH (api = 'ollama', url = 'https://models.invalid', name = 'n')",
		"CREATE WEBHOOK w VERIFY github SECRET 's' CALL app.on_event",
		"CREATE POLICY members ON app.t CHECK (NOT IS_GUEST())",
		"CREATE POLICY strong ON app.t CHECK (MFA_VERIFIED())",
		"CREATE TABLE app.checked (id INT PRIMARY KEY, CHECK (id IS NULL = 0))",
		"CREATE PROCEDURE app.p() DO (DELETE FROM app.t AS a WHERE a.id = 0)",
		"CREATE PROCEDURE app.q() DO (DELETE FROM app.@user('alice').t)",
		"GRANT EXECUTE ON PROCEDURE app.old TO visitor",
		"CALL app.old USING ('{}')",
		"UPDATE app.*.votes SET n = 2 WHERE n IS NULL = 1",
	}
	for _, sql := range append(statements, // this engine lacks the module that would run these two
		"CREATE FLOW app.f ON INSERT OF app.t WHEN NEW.id IS NULL = 0 DO (DELETE FROM app.t)",
		"ALTER TOPIC news ADD SOURCE app.t ON INSERT WHERE id IS NULL = 0",
	) {
		if _, err := ns.ask(1, root, sql); !fault.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), "CLUSTER UPGRADE") {
			t.Errorf("%s, before the upgrade: %v", sql, err)
		}
	}
	requests := []engine.Request{{SQL: "SELECT 1", Label: "a"}, {SQL: "SELECT 1", DryRun: true}}
	send := func(req engine.Request) error {
		return ns.engine(1).Execute(t.Context(), root, req, func(*engine.Result) error { return nil })
	}
	for _, req := range requests {
		if err := send(req); !fault.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), "CLUSTER UPGRADE") {
			t.Errorf("label %q and dry run %v, before the upgrade: %v", req.Label, req.DryRun, err)
		}
	}
	if features := ns.engine(1).Features(); len(features) > 0 {
		t.Errorf("the features before the upgrade are %q", features)
	}
	_, _, startErr := ns.engine(1).Signup().StartSignIn(t.Context(), "google", "", nil)
	_, _, exchangeErr := ns.engine(1).Signup().Exchange(t.Context(), "", engine.Identity{}, wire.ExchangeRequest{})
	if !fault.Is(startErr, fault.Unsupported) || !fault.Is(exchangeErr, fault.Unsupported) {
		t.Errorf("sign-in with a provider, before the upgrade: %v; %v", startErr, exchangeErr)
	}
	const erasures = "SELECT 1 FROM system.jobs WHERE kind = 'erase' AND "
	ns.must(1, root, "ERASE USER 'alice'")
	ns.until(1, root, erasures+"error LIKE '%primary key%CLUSTER UPGRADE%' LIMIT 1", "[1 ]")
	ns.until(1, root, "SELECT who FROM app.*.votes", "[alice ]")

	ns.must(1, root, "CLUSTER UPGRADE")
	for _, sql := range statements {
		ns.must(1, root, sql)
	}
	for _, req := range requests {
		noError(t, send(req))
	}
	if features := ns.engine(1).Features(); !slices.Contains(features, wire.FeatureLabel) ||
		!slices.Contains(features, wire.FeatureDryRun) {
		t.Errorf("the features after the upgrade are %q", features)
	}
	testkit.Eventually(t, "the erasure completes", func() bool {
		noError(t, ns.open[1].Owners().GoOnErasing(t.Context()))
		return ns.must(1, root, erasures+"status = 'completed'") == "[1 ]"
	})
	ns.until(1, root, "SELECT LEFT(who, 7) FROM app.*.votes", "[erased- ]")
	ns.until(1, root, "SELECT _owner, id FROM app.*.t", "[g 1 ]")
}
