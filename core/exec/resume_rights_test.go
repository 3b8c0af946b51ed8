package exec_test

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

const roomWithAlice = `CREATE USER 'alice' WITH PASSWORD 'plum-Kettle-47';
	CREATE USER 'bob' WITH PASSWORD 'plum-Kettle-47'; CREATE GROUP 'room';
	ALTER GROUP 'room' ADD MEMBER 'alice'; ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin`

func TestLiveQuery_checksTheRolesBetweenTwoChecks(t *testing.T) {
	h := newHistoryFixture(t, roomWithAlice)
	hiddenFromReaders := &ddl.Table{Namespace: "chat", Name: "lists", Kind: ddl.UserTable,
		Rules: &ddl.Rules{Grants: []ddl.Grant{{Grantee: ddl.ReaderGrantee, Privilege: ddl.SelectPrivilege}}}}
	may := exec.PassedRolesCheck(h.DB.Owners().Tables.DB, alice, "room", hiddenFromReaders)
	for _, step := range []struct {
		roles []string
		want  fault.Code
	}{
		{roles: []string{"reader", "writer"}}, // before the subscription
		{roles: []string{"admin", "writer"}},
		{roles: nil},
		{roles: []string{"reader", "writer"}, want: fault.PermissionDenied},
		{roles: nil, want: fault.PermissionDenied},
	} {
		for _, role := range step.roles {
			h.Run(root, "ALTER GROUP 'room' SET MEMBER 'alice' ROLE "+role)
		}
		if err := may(); fault.CodeOf(err) != step.want {
			t.Fatalf("after the roles %v: got %v, want the code %q", step.roles, err, step.want)
		}
	}
}

func TestLiveQuery_doesNotResumeAcrossAnUnrecordedGrant(t *testing.T) {
	h := newHistoryFixture(t, roomWithAlice, "REVOKE SELECT ON chat.lists FROM user, writer")
	tables := []string{"chat.alice.lists", "chat.room.lists"}
	// firstMessage returns the message that follows the Ack.
	firstMessage := func(id engine.Identity, table string, from *clock.Seq) live.Message {
		sub, err := h.DB.Subscribe(t.Context(), id, engine.Subscription{SQL: "SELECT * FROM " + table,
			Notify: func() {}, Options: live.SubscribeOptions{From: from}})
		if err != nil {
			t.Fatal(err)
		}
		defer sub.Close(live.Unsubscribed)
		var all []live.Message
		for more := true; more; {
			var msgs []live.Message
			if msgs, more, err = sub.Poll(t.Context(), 100); err != nil {
				t.Fatal(err)
			}
			all = append(all, msgs...)
		}
		return all[1]
	}
	cursorsAfter := func(id string) (cursors []clock.Seq) {
		for _, table := range tables {
			h.Run(root, "INSERT INTO "+table+" (id) VALUES ("+id+")")
			cursors = append(cursors, firstMessage(root, table, nil).(live.Batch).LastSeq)
		}
		return cursors
	}
	before := cursorsAfter("1")
	h.move(time.Minute)
	h.Run(root, "GRANT SELECT ON chat.lists TO user, writer")
	h.Redefine("chat.lists", func(t *ddl.Table) { t.SelectGranted, t.UnrecordedChange = nil, nil }) // as 0.5 stores it
	h.move(time.Minute)
	after := cursorsAfter("2")

	for range 2 { // a later change neither forgets the grant nor counts as one
		for i, table := range tables {
			for from, want := range map[clock.Seq]bool{before[i]: true, after[i]: false} {
				if _, resync := firstMessage(alice, table, &from).(live.Resync); resync != want {
					t.Errorf("%s from %s: resync = %v, want %v", table, from, resync, want)
				}
			}
		}
		h.move(time.Minute)
		h.Run(root, "REVOKE DELETE ON chat.lists FROM user")
	}
}
