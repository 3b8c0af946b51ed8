package simulated_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

// These tests cut off a leader that is streaming answers, and heal its links once another node has
// finished them. Its last writes are then still on their way. They run in real time, because
// servers reach a model through real sockets.

func TestDeposedLeader_leavesFinishedAnswersAlone(t *testing.T) {
	model := startEndlessModel(t)
	c := startThreeNodes(t, 1, 3, model.setting())
	model.checkLateText(t, c, 3, "ana", []answerTarget{
		{owner: "ana"},                 // appends without reading the row
		{owner: "ana", hasParts: true}, // reads the row, and plans again after a conflict
		{},                             // is on another shard than the run
	})
}

// The runs of a SHARED table write to users' shards, which their node lacks or doesn't lead. Other
// statements would be forwarded: to a replica, or with mysql.exact to the leader.
func TestDeposedLeader_leavesAnswersOfOtherShardsAlone(t *testing.T) {
	const userShards, shared, deposed = 3, 4, 4
	model := startEndlessModel(t)
	c, settle := startNodes(t, 4, model.setting(), "KALAMDB_MYSQL_EXACT=true")
	root := c.Nodes[1].Root
	var targets []answerTarget
	held := 0
	for shard := range shared {
		row := testkit.Must(t, root, "SELECT replicas FROM system.shards WHERE shard = ?", shard).Rows[0]
		replicas := strings.FieldsFunc(fmt.Sprint(row[0]), func(r rune) bool { return r == ',' || r == ' ' })
		timeSQL(t, root, "CLUSTER TRANSFER LEADER OF %d TO %s", shard, slices.Min(replicas))
		if shard == 0 {
			continue
		}
		if slices.Contains(replicas, fmt.Sprint(deposed)) {
			held++
		}
		owner := ident.UserID("u")
		for keyspace.ShardOf(owner, userShards) != ident.ShardID(shard) {
			owner += "u"
		}
		targets = append(targets, answerTarget{owner: string(owner)}, answerTarget{string(owner), true})
	}
	if held == 0 || held == userShards {
		t.Fatalf("node %d has %d of %d user shards, want some but not all", deposed, held, userShards)
	}
	timeSQL(t, root, "CLUSTER TRANSFER LEADER OF %d TO %d", shared, deposed)
	settle()
	model.checkLateText(t, c, deposed, "", targets)
}

// endlessModel streams without an end. After the cut, it gives new requests one word.
type endlessModel struct {
	*httptest.Server
	isCut   atomic.Bool
	streams atomic.Int32
}

func startEndlessModel(t *testing.T) *endlessModel {
	m := new(endlessModel)
	m.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		const chunk = `data: {"choices": [{"delta": {"content": %q}, "finish_reason": %s}]}` + "\n\n"
		_, _ = io.Copy(io.Discard, r.Body) // so that the context ends with the connection
		if m.isCut.Load() {
			fmt.Fprintf(w, chunk+"data: [DONE]\n\n", "whole", `"stop"`)
			return
		}
		m.streams.Add(1)
		defer m.streams.Add(-1)
		for retry.Sleep(r.Context(), 20*time.Millisecond) == nil {
			fmt.Fprintf(w, chunk, "x", "null")
			w.(http.Flusher).Flush()
		}
	}))
	t.Cleanup(m.Close)
	return m
}

func (m *endlessModel) setting() string { return "KALAMDB_FLOWS_HOSTS=" + m.Listener.Addr().String() }

// answerTarget is the row that a flow writes its answer to.
type answerTarget struct {
	owner    string // empty for a SHARED table
	hasParts bool
}

// createTable creates a SHARED table for the empty owner, or else a USER table, and returns the name
// of the owner's rows.
func createTable(t *testing.T, c *outage.Cluster, owner, table string) string {
	kind, name := "SHARED", "outage."+table
	if owner != "" {
		kind, name = "USER", "outage."+owner+"."+table
	}
	timeSQL(t, c.Nodes[1].Root, "CREATE %s TABLE outage.%s (id INT PRIMARY KEY, answer TEXT, parts JSON)", kind, table)
	return name
}

// checkLateText starts a flow for each target with a row of asker, whose shard the node deposed leads.
func (m *endlessModel) checkLateText(t *testing.T, c *outage.Cluster, deposed int, asker string, targets []answerTarget) {
	root := c.Nodes[1].Root
	timeSQL(t, root, "CREATE MODEL chat WITH (api = 'openai', url = '%s', name = 'n')", m.URL)
	asks := createTable(t, c, asker, "asks")
	var selects []string
	for i, target := range targets {
		name, as, parts := createTable(t, c, target.owner, fmt.Sprint("t", i)), "", ""
		if asker == "" {
			as = "AS USER '" + target.owner + "'"
		}
		if target.hasParts {
			parts = "PARTS parts"
		}
		timeSQL(t, root, "INSERT INTO %s (id) VALUES (1)", name)
		timeSQL(t, root, `CREATE FLOW outage.f%d ON INSERT OF outage.asks %s DO (GENERATE USING chat
			MESSAGES (SELECT 'user' AS role, 'why?' AS content) INTO t%[1]d.answer %[3]s WHERE id = NEW.id)`, i, as, parts)
		selects = append(selects, "(SELECT answer FROM "+name+")")
	}
	answers := "SELECT " + strings.Join(selects, ", ")
	await := func(what, sql, want string) {
		t.Helper()
		testkit.Eventually(t, what, func() bool {
			got, err := root.SQL(t.Context(), sql)
			return err == nil && fmt.Sprint(got.Rows) == want
		})
	}
	timeSQL(t, root, "INSERT INTO %s (id) VALUES (1)", asks)
	await("long texts", "SELECT LEAST(LENGTH("+strings.Join(selects, "), LENGTH(")+"), 150)", "[[150]]")

	m.isCut.Store(true)
	var others []int
	for id := range c.Nodes {
		if id != deposed {
			others = append(others, id)
		}
	}
	c.Network.Cut(outage.Between(deposed, others...))
	defer c.Network.Cut(nil)
	whole := fmt.Sprint([][]string{slices.Repeat([]string{"whole"}, len(targets))})
	await("the new leader's answers", answers, whole)
	c.Network.Cut(nil)
	testkit.Eventually(t, "the end of the deposed leader's streams", func() bool { return m.streams.Load() == 0 })
	testkit.Eventually(t, "a write through the deposed leader", func() bool {
		_, err := c.Nodes[deposed].Root.SQL(t.Context(), "REPLACE INTO outage.ana.probes VALUES (1, 1)")
		return err == nil
	})
	if got := fmt.Sprint(testkit.Must(t, root, answers).Rows); got != whole {
		t.Errorf("after healing, the answers are %s", got)
	}
}
