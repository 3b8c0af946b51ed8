package apply_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store/row"
)

func markRead() *command.Command {
	return writes(command.Write{Table: tableID, Schema: 1, Op: command.MarkRead, User: "u"})
}

func unread(owner ident.UserID, since clock.Seq) *command.Command {
	return writes(command.Write{Table: tableID, Schema: 1, Op: command.Unread, User: owner, Expect: since})
}

func TestUnread_failsAfterAMark(t *testing.T) {
	x := newIndexed(t)
	expect := func(when string, refused bool, cs ...*command.Command) {
		t.Helper()
		if out := x.commit(cs...)[len(cs)-1]; (out.Err != nil) != refused {
			t.Errorf("%s: %v", when, out.Err)
		}
	}
	before := x.commit(writes(put(row.Insert, "a", 0)))[0].Seq
	expect("after a plain write", false, writes(put(row.Insert, "b", 0)), unread("u", before))
	loser := writes(put(row.Insert, "b", 0), markRead().Writes[0])
	expect("after a refused command", false, loser, unread("u", before))
	expect("in the batch of the mark", true, markRead(), unread("u", before))
	x.reopen()
	expect("after a restart", true, unread("u", before))
	expect("for another owner", false, unread("v", before))

	for _, commits := range []bool{false, true} {
		marked := x.commit(markRead())[0].Seq
		expect("with a snapshot that has the mark", false, unread("u", marked))
		tx := txAt(marked)
		prepared := x.prepare(tx, markRead())
		x.must(prepared.Err)
		expect("beside an intent", true, unread("u", prepared.Seq))
		x.resolve(tx, commits)
		expect("after the intent", commits, unread("u", prepared.Seq))
	}
}

// An intent does not lock a table that it only marks, so that table may go before it is resolved.
func TestMarkRead_outlivesItsTable(t *testing.T) {
	x := newIndexed(t)
	tx := txAt(1)
	x.must(x.prepare(tx, markRead()).Err)
	x.must(x.commit(&command.Command{Shard: shard, Fences: []command.Fence{
		{Table: tableID, Partition: "user.a.b.100.1", Min: 2, Dropped: true, Emptied: true},
	}})[0].Err)
	x.reopen()
	x.resolve(tx, true)
}

func TestUnread_failsAfterTheRemovalOfItsOwner(t *testing.T) {
	x := newIndexed(t)
	removal := func() *command.Command { return writes(command.Write{Op: command.MarkRead, User: "u"}) }
	insert := func(pk string, owner ident.UserID, since clock.Seq) *command.Command {
		return writes(put(row.Insert, pk, 0), command.Write{Op: command.Unread, User: owner, Expect: since})
	}
	before := x.commit(markRead())[0].Seq
	tx := txAt(before)
	x.must(x.prepare(tx, insert("a", "u", before)).Err)
	if !x.commit(removal())[0].Locked {
		t.Error("the removal does not wait for a prepared write")
	}
	x.resolve(tx, true)
	outs := x.commit(removal(), insert("b", "u", before))
	x.must(outs[0].Err)
	x.reopen()
	if again := x.commit(insert("b", "u", before))[0]; outs[1].Err == nil || again.Err == nil {
		t.Errorf("in the removal's batch: %v; after a restart: %v", outs[1].Err, again.Err)
	}
	x.must(x.commit(insert("c", "v", before))[0].Err)
	x.must(x.commit(insert("d", "u", outs[0].Seq))[0].Err)
}
