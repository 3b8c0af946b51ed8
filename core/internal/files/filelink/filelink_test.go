package filelink

// These tests are in the package because only signed input reaches decode from outside.

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/session"
)

func FuzzLink_decode(f *testing.F) {
	link := Link{Namespace: "app", Owner: ident.GroupID("room").Owner(), Expires: time.UnixMilli(1 << 41),
		Creator: session.Identity{Caller: "worker", Role: ident.RoleService, As: "ana", Epoch: 300, ExemptFromRules: true},
		Definer: "root", definerEpoch: 2}
	payload := link.encode()
	var decoded Link
	if !decoded.decode(payload) || decoded != link {
		f.Fatalf("%+v is decoded as %+v", link, decoded)
	}
	for n := range len(payload) + 1 {
		f.Add(payload[:n])
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		var first, second Link
		if first.decode(payload) && (!second.decode(first.encode()) || first != second) {
			t.Errorf("%+v is decoded as %+v", first, second)
		}
	})
}
