package system

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

func TestRevokesAccess(t *testing.T) {
	old := ddl.User{Role: ident.RoleService, APIKey: "key", Secret: "hash"}
	for name, change := range map[string]func(*ddl.User){
		"key":       func(u *ddl.User) { u.APIKey = "other" },
		"password":  func(u *ddl.User) { u.Secret = "other" },
		"role":      func(u *ddl.User) { u.Role = ident.RoleUser },
		"read only": func(u *ddl.User) { u.ReadOnly = true },
		"dropped":   func(u *ddl.User) { u.Deleted = new(time.Now()) },
	} {
		next := old
		if change(&next); !revokesAccess(&old, &next) {
			t.Errorf("%s: other nodes are not waited for", name)
		}
	}
	next := old
	if next.Email = "ana@example.com"; revokesAccess(&old, &next) || revokesAccess(&ddl.User{}, &old) {
		t.Error("a new address or account waits for other nodes")
	}
}
