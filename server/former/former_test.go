package former_test

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/former"
	"github.com/kalamdb/kalamdb-go/server/httpapi"
	"github.com/kalamdb/kalamdb-go/server/peer"
	"github.com/kalamdb/kalamdb-go/server/servertest"
	"github.com/kalamdb/kalamdb-go/server/sqljson"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

// TestNodes_Run_system has a node asked as those of the former release ask and answer each other, and
// compares what comes back with what a server tells its clients.
func TestNodes_Run_system(t *testing.T) {
	db, err := engine.Open("", engine.Options{Storage: engine.Memory})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	api := httpapi.New(httpapi.Options{
		Logger: slog.New(slog.DiscardHandler), MaxBodyBytes: 1 << 20, MaxResultBytes: 1 << 20, RequestsInFlight: 8,
	})
	api.Ready(httpapi.Parts{Engine: db, Accounts: db.Auth(), Callers: new(caller.Resolver), Scheduler: db.Hub().Scheduler()})
	own, err := cluster.FromSecret(servertest.Secret, 2, "127.0.0.1", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	node := httptest.NewUnstartedServer(former.Handler(api, nil))
	node.Listener = tls.NewListener(node.Listener, own.Server())
	node.Start()
	defer node.Close()
	second := cluster.Node{ID: 2, API: node.Listener.Addr().String()}
	direct, root := servertest.Start(t), servertest.Root()
	secret, err := cluster.FromSecret(servertest.Secret, 1, "127.0.0.1", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	clients := peer.NewClients(secret)
	defer clients.Close()
	const create = `CREATE NAMESPACE app; CREATE SHARED TABLE app.t (id BIGINT PRIMARY KEY,
		price DECIMAL(10, 2), at TIMESTAMP, day DATE, raw BYTES, doc JSON, kind ENUM('a', 'b'),
		code UUID, v EMBEDDING(2), f DOUBLE, ok BOOLEAN, small SMALLINT)`
	for _, req := range []engine.Request{
		{SQL: create},
		{SQL: `INSERT INTO app.t VALUES ($1, $2, '2026-01-02 03:04:05.6', '2026-01-02', 'AAE=', $3, 'b',
			'00112233-4455-6677-8899-aabbccddeeff', '[1, 0.5]', 0.1, true, -3)`,
			JSONParams: true, RequestID: "once", Params: []value.Value{
				value.NewBigInt(1 << 60), value.NewString(value.Decimal, "1.50"), value.NewText(`{"a": [null]}`),
			}},
		{SQL: "SELECT *, id + 1 AS next, NULL AS nothing, COUNT(*) OVER () AS n FROM t; SELECT nope FROM app.t",
			Namespace: "app"},
	} {
		enc := sqljson.NewEncoder("", 1<<20)
		id := engine.Identity{Caller: "root", Role: ident.RoleDBA}
		answered, err := former.Nodes{Clients: clients}.Run(t.Context(), second, id, req,
			func(res *engine.Result) error { return enc.Add(t.Context(), res) })
		if !answered {
			t.Fatal(err)
		}
		var have wire.SQLResponse
		if err := json.Unmarshal(enc.Finish(sqljson.Outcome{Err: err, Took: sqljson.NoTook}), &have); err != nil {
			t.Fatal(err)
		}
		again := wire.SQLRequest{SQL: req.SQL, NamespaceID: string(req.Namespace), RequestID: req.RequestID}
		for _, p := range req.Params {
			text, err := value.AppendJSON(nil, p)
			if err != nil {
				t.Fatal(err)
			}
			if p.Kind() != value.Text {
				text = text[1 : len(text)-1]
			}
			again.Params = append(again.Params, json.RawMessage(text))
		}
		_, want := direct.SQL(t, root, again)
		for i := range min(len(have.Results), len(want.Results)) { // each database has its own
			have.Results[i].Seq = want.Results[i].Seq
		}
		got := fmt.Sprintf("%+v %+v", have.Results, have.Error)
		if want := fmt.Sprintf("%+v %+v", want.Results, want.Error); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", req.SQL, got, want)
		}
	}
	nobody := cluster.Node{ID: 2, API: "127.0.0.1:1"}
	answered, err := former.Nodes{Clients: clients}.Run(t.Context(), nobody, engine.Identity{},
		engine.Request{SQL: "SELECT 1"}, nil)
	if answered || fault.Is(err, fault.InvalidSQL) {
		t.Errorf("where nobody is: %t, %v", answered, err)
	}
	transport := &http.Transport{TLSClientConfig: secret.Client(2)}
	defer transport.CloseIdleConnections()
	res, err := (&http.Client{Transport: transport}).Get("https://" + second.API + wire.PathSQL)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusBadRequest {
		t.Errorf("a request without an origin: %d", res.StatusCode)
	}
	if _, ok := former.OriginOf(t.Context()); ok {
		t.Error("a request of a client has an origin")
	}
}
