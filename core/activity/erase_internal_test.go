package activity

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

func TestBoard_Erase_requestIDs(t *testing.T) {
	for role, want := range map[ident.Role]string{
		ident.RoleUser: "sync-ana-7", ident.RoleService: "sync-(erased)-7",
	} {
		var b Board
		slow := Took{Running: Running{User: "other", Text: "SELECT ?", RequestID: "sync-ana-7"}, Time: time.Second, role: role}
		b.slow.add(&Process{}, slow)
		b.Erase("ana")
		b.slow.add(&Process{erasedInRequestID: []ident.UserID{"ana"}}, slow) // it ran during the erasure
		if len(b.slow.ring) != 2 {
			t.Fatalf("%d statements of a %s are left", len(b.slow.ring), role)
		}
		for _, got := range b.slow.ring {
			if got.RequestID != want {
				t.Errorf("a %s has the request id %q, want %q", role, got.RequestID, want)
			}
		}
	}
}
