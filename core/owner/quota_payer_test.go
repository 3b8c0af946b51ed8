package owner_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

const setPayer = "ALTER GROUP $1 SET (payer = $2)"

func TestPayer_movesUsage(t *testing.T) {
	for _, maxGroups := range []int64{0, 1} { // with a limit, a group has an account for its history
		t.Run(fmt.Sprint(maxGroups), func(t *testing.T) {
			b, admin, writer := withRoom(t, maxGroups)
			room, group := string(admin.Group), inGroup(root, admin.Group)
			const insert = "INSERT INTO a.t VALUES ($1, REPEAT('x', 3000))"
			b.Run(alice, insert, 1)
			b.Run(alice, insert, 2)
			b.Run(writer, insert, 1)
			b.must(b.tryPut(writer, "x", noise(1, 600)))
			b.refused("payer = 'group'", b.Fails(writer, fault.QuotaExceeded, insert, 2))

			for range 2 { // a repeat moves nothing
				b.Run(root, setPayer, room, "group")
				b.wantUsageAgrees(alice, 10_000, 1000)
				b.wantUsageAgrees(group, 10_000, 1000)
			}
			b.Run(alice, insert, 3)
			b.must(b.tryPut(alice, "x", noise(2, 600)))
			b.Run(writer, insert, 2)
			b.Close()
			b.Open()
			b.Run(writer, insert, 3)
			b.refused("limits.user.bytes", b.Fails(writer, fault.QuotaExceeded, insert, 4))
			b.wantUsageAgrees(alice, 10_000, 1000)
			if maxGroups > 0 {
				b.refused("limits.user.groups", b.Fails(alice, fault.QuotaExceeded, "CREATE GROUP"))
			}

			if got := b.Run(root, setPayer, room, "creator").Message; !strings.Contains(got, "SHOW USAGE") {
				t.Errorf("no warning in %q", got)
			}
			b.Fails(alice, fault.QuotaExceeded, "INSERT INTO a.t VALUES (9, '')")
			b.refused("files.quota", b.tryPut(alice, "y", "y"))
			b.Run(alice, "DELETE FROM a.t")
			b.Run(writer, "DELETE FROM a.t WHERE id > 1")
			b.wantUsageAgrees(alice, 10_000, 1000)

			b.Run(writer, insert, 2) // which the group's earlier account has not seen
			b.Run(root, setPayer, room, "group")
			b.wantUsageAgrees(group, 10_000, 1000)
		})
	}
}

func TestPayer_rights(t *testing.T) {
	b, admin, _ := withRoom(t, 2)
	room, service := string(admin.Group), engine.Identity{Caller: "backend", Role: ident.RoleService}
	b.Run(alice, "ALTER GROUP $1 SET (name = 'Acme')", room)
	for _, payer := range []string{"group", "creator"} {
		b.Fails(alice, fault.PermissionDenied, setPayer, room, payer)
		b.Fails(bob, fault.PermissionDenied, setPayer, room, payer)
		b.Fails(root, fault.PermissionDenied, "EXECUTE AS USER 'alice' ("+setPayer+")", room, payer)
		b.Run(service, setPayer, room, payer)
		b.Run(alice, "ALTER GROUP $1 SET (join = 'open')", room)
		b.Want(root, "Acme "+payer, "SELECT name, payer FROM system.groups")
	}
	b.Fails(root, fault.GroupNotFound, setPayer, "none", "group")
	b.Fails(root, fault.PermissionDenied, setPayer, b.Rows(alice, "OPEN DIRECT GROUP WITH 'bob'"), "group")
	b.Want(root, "2", "SELECT COUNT(*) FROM system.audit_log WHERE actor = 'backend' AND kind = 'ALTER GROUP'")
}

func TestPayer_groupSurvivesItsFounder(t *testing.T) {
	t.Parallel()
	b := openWorkspaces(t)
	company := b.workspace(alice, "company")
	b.workspace(alice, "private")
	b.Run(root, setPayer, company, "group")
	begun := b.Run(alice, "ERASE USER 'alice' WITH GROUPS")
	b.erased(begun)
	b.Want(root, "company group", "SELECT name, payer FROM system.groups")
	b.Want(inGroup(root, ident.GroupID(company)), "company", "SELECT text FROM app.notes")
	if job := b.Rows(root, "WAIT FOR JOB $1", begun.Rows[0][1].Str()); !strings.Contains(job, company) {
		t.Errorf("the job does not name the group that it kept: %s", job)
	}
}
