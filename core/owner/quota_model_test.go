package owner_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const modelQuota = 30 // rows

// quotaModel has the rows that are charged to Alice: her own, and those of the group she created.
type quotaModel struct {
	*bench
	rand  *rand.Rand
	move  func(time.Duration)
	group ident.GroupID
	rows  map[modelRow]bool
	saved map[modelRow]bool // at the last backup; nil if there is none that can be restored
	last  int               // id
}

type modelRow struct {
	inGroup bool
	id      int
}

func TestQuota_agreesWithAModel(t *testing.T) {
	t.Parallel()
	b, move := withQuotas(t, limit.Limits{Rows: modelQuota, ChargeGroups: true}, 0)
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	m := &quotaModel{bench: b, rand: rand.New(rand.NewPCG(testkit.Seed(t), 0)), move: move, rows: map[modelRow]bool{}}
	b.Run(root, "CREATE USER 'alice' WITH API KEY ROLE user")
	m.createGroup()
	operations := []func(){
		m.insert, m.insert, m.insert, m.insert, m.insert, m.delete, m.delete, m.rewrite, m.flush, m.removeTable,
		m.dropGroup, m.backUp, m.restore, m.restart, m.writeWhileNotCharged,
	}
	for step := range 200 {
		n := m.rand.IntN(len(operations))
		operations[n]()
		room, ledger := int64(max(0, modelQuota-len(m.rows))), b.DB.Owners().Quotas.Rows
		fits := ledger.Check(t.Context(), "alice", quota.Amount{Rows: room})
		exceeds := ledger.Check(t.Context(), "alice", quota.Amount{Rows: room + 1})
		if fits != nil || exceeds == nil || t.Failed() {
			t.Fatalf("step %d, operation %d: there should be room for %d rows; for those: %v; for one more: %v", step, n, room, fits, exceeds)
		}
	}
}

// writer returns somebody whose writes are charged to Alice.
func (m *quotaModel) writer() (id engine.Identity, group bool) {
	n := m.rand.IntN(4)
	return []engine.Identity{alice, alice, inGroup(alice, m.group), inGroup(bob, m.group)}[n], n >= 2
}

func (m *quotaModel) forget(gone func(modelRow) bool) {
	maps.DeleteFunc(m.rows, func(r modelRow, _ bool) bool { return gone(r) })
}

func (m *quotaModel) insert() {
	id, group := m.writer()
	added := map[modelRow]bool{}
	var values []string
	for range 1 + m.rand.IntN(12) {
		m.last++
		added[modelRow{group, m.last}], values = true, append(values, fmt.Sprintf("(%d, 'x')", m.last))
	}
	form := []string{"%s", "BEGIN; %s; COMMIT", "BEGIN; %s; ROLLBACK"}[m.rand.IntN(3)]
	_, err := m.DB.Query(m.T.Context(), id, fmt.Sprintf(form, "INSERT INTO a.t VALUES "+strings.Join(values, ", ")))
	switch {
	case strings.HasSuffix(form, "ROLLBACK"):
		m.must(err)
	case len(m.rows)+len(added) > modelQuota:
		m.refused("limits.user.rows", err)
	default:
		m.must(err)
		maps.Copy(m.rows, added)
	}
}

func (m *quotaModel) delete() {
	id, group := m.writer()
	every := 1 + m.rand.IntN(3)
	m.Run(id, "DELETE FROM a.t WHERE id % $1 = 0", every)
	m.forget(func(r modelRow) bool { return r.inGroup == group && r.id%every == 0 })
}

func (m *quotaModel) rewrite() {
	id, _ := m.writer()
	m.Run(id, []string{"UPDATE a.t SET v = CONCAT(v, 'y')", "REPLACE INTO a.t SELECT id, 'z' FROM a.t"}[m.rand.IntN(2)])
}

func (m *quotaModel) flush() {
	for _, owner := range []ident.UserID{"alice", m.group.Owner()} {
		_, err := m.DB.Flush(m.T.Context(), "a", "t", owner)
		m.must(err)
	}
}

func (m *quotaModel) removeTable() {
	if m.rand.IntN(2) == 0 {
		m.Run(root, "TRUNCATE TABLE a.t")
	} else {
		m.Run(root, "DROP TABLE a.t; CREATE TABLE a.t (id INT PRIMARY KEY, v TEXT)")
		m.saved = nil
	}
	clear(m.rows)
}

func (m *quotaModel) createGroup() {
	m.group = ident.GroupID(m.Run(alice, "CREATE GROUP").Rows[0][0].Str())
	m.Run(alice, fmt.Sprintf("ALTER GROUP '%s' ADD MEMBER 'bob'", m.group))
}

func (m *quotaModel) dropGroup() {
	m.Run(alice, fmt.Sprintf("DROP GROUP '%s'", m.group))
	m.forget(func(r modelRow) bool { return r.inGroup })
	m.createGroup()
}

func (m *quotaModel) runJob(sql string) {
	started := m.Run(root, sql).Rows[0]
	m.wantJob(started[len(started)-1].Str(), "completed")
}

func (m *quotaModel) backUp() {
	if m.Rows(alice, "SELECT COUNT(*) FROM a.t") == "0" {
		return // RESTORE USER refuses a backup that has nothing of the user
	}
	m.move(time.Second)
	m.runJob("BACKUP NAMESPACE a TO STORAGE safe")
	m.saved = maps.Clone(m.rows)
}

// restore returns Alice's own rows to the backup, even if that exceeds her quota.
func (m *quotaModel) restore() {
	if m.saved == nil {
		return
	}
	m.runJob("RESTORE USER 'alice' FROM STORAGE safe")
	m.forget(func(r modelRow) bool { return !r.inGroup })
	for r := range m.saved {
		if !r.inGroup {
			m.rows[r] = true
		}
	}
}

// writeWhileNotCharged adds a row to the group while it has a quota of its own.
func (m *quotaModel) writeWhileNotCharged() {
	if len(m.rows) >= modelQuota {
		return
	}
	steps := [][2]string{
		{"DROP USER 'alice'", "RESTORE USER 'alice'"},
		{"ALTER USER 'alice' SET ROLE service", "ALTER USER 'alice' SET ROLE user"},
	}[m.rand.IntN(2)]
	m.last++
	m.Run(root, steps[0])
	m.Run(inGroup(bob, m.group), "INSERT INTO a.t VALUES ($1, 'x')", m.last)
	m.Run(root, steps[1])
	m.rows[modelRow{true, m.last}] = true
}

func (m *quotaModel) restart() {
	m.Close()
	m.move(time.Second) // if no time passed, the ids of segments would repeat
	m.Open()
}
