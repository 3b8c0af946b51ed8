package owner_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/limit"
)

// withRoom returns a group that alice has created, as she and its writer bob use it.
func withRoom(t *testing.T, groups int64) (b *bench, admin, writer engine.Identity) {
	t.Parallel()
	b, _ = withQuotas(t, limit.Limits{Bytes: 10_000, Groups: groups, ChargeGroups: true}, 1000)
	b.Run(root, "CREATE TABLE a.m (id INT PRIMARY KEY, v TEXT, f FILE) WITH (HISTORY = '30d')")
	room := b.Run(alice, "CREATE GROUP").Rows[0][0].Str()
	b.Run(alice, "ALTER GROUP '"+room+"' ADD MEMBER 'bob'")
	return b, inGroup(alice, ident.GroupID(room)), inGroup(bob, ident.GroupID(room))
}

const insertMessage = "INSERT INTO a.m (id, v) VALUES ($1, REPEAT('x', 4500))"

func TestQuota_historyOfAGroup(t *testing.T) {
	b, admin, writer := withRoom(t, 2)
	b.Run(writer, insertMessage, 1)
	b.Run(writer, insertMessage, 2)
	b.Fails(alice, fault.QuotaExceeded, insertMessage, 1)

	const edit = "UPDATE a.m SET v = REPEAT($1, 4500) WHERE id = 1"
	b.refused("the group uses", b.Fails(writer, fault.QuotaExceeded, edit, "a"))
	b.Run(admin, edit, "b")
	b.Run(inGroup(root, admin.Group), edit, "c")
	b.refused("the group uses", b.Fails(admin, fault.QuotaExceeded, edit, "d"))
	b.Run(writer, "DELETE FROM a.m")

	for id := range 2 { // by the ledger, and then by a count
		b.refused("the group uses", b.Fails(writer, fault.QuotaExceeded, insertMessage, 3))
		b.Run(alice, insertMessage, id)
		b.wantUsageAgrees(alice, 10_000, 1000)
		b.Close()
		b.Open()
	}
}

func TestQuota_deletedFilesOfAGroup(t *testing.T) {
	b, admin, writer := withRoom(t, 2)
	b.must(b.tryPut(writer, "x", noise(1, 900)))
	b.refused("files.quota", b.tryPut(alice, "x", noise(2, 900)))
	b.Run(admin, "DELETE FROM a.user_files")
	b.refused("the group uses", b.tryPut(writer, "y", noise(3, 900)))
	b.must(b.tryPut(alice, "x", noise(2, 900)))
	b.wantUsageAgrees(alice, 10_000, 1000)
}

func TestQuota_creatorOfUnlimitedGroupsPaysForHistory(t *testing.T) {
	b, admin, _ := withRoom(t, 0)
	b.Run(admin, insertMessage, 1)
	b.Run(admin, insertMessage, 2)
	b.Run(admin, "DELETE FROM a.m")
	b.Fails(alice, fault.QuotaExceeded, insertMessage, 1)
}
