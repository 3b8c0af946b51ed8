package auth

import (
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// repeats remembers the newest tokens that have repeated the address of an account, so that they
// overrule older tokens on this node even if the account could not be written.
type repeats struct {
	mu     sync.Mutex // makes note atomic
	newest *lru.Cache[accountKey, ddl.TokenEmail]
}

// accountKey tells an account from an earlier one with the same id.
type accountKey struct {
	id      ident.UserID
	created int64
}

func keyOfAccount(u *ddl.User) accountKey { return accountKey{u.ID, u.Created.UnixMicro()} }

// note remembers a result of repeatedEmail.
func (r *repeats) note(u *ddl.User, e ddl.TokenEmail) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if earlier, ok := r.newest.Peek(keyOfAccount(u)); ok {
		e = withTimesOf(e, earlier)
	}
	r.newest.Add(keyOfAccount(u), e)
}

// addTo updates a copy of an account from its note, and reports whether that changed it.
func (r *repeats) addTo(u *ddl.User) bool {
	noted, ok := r.newest.Peek(keyOfAccount(u))
	if !ok || u.TokenEmail == nil {
		return false
	}
	next := withTimesOf(*u.TokenEmail, noted)
	if next == *u.TokenEmail {
		return false
	}
	u.TokenEmail = &next
	return true
}

// withTimesOf returns e with the later times of other, if both have the same address and flags.
func withTimesOf(e, other ddl.TokenEmail) ddl.TokenEmail {
	if e.Address == other.Address && e.Verified == other.Verified && e.Unverified == other.Unverified {
		e.Issued, e.Repeated = max(e.Issued, other.Issued), max(e.Repeated, other.Repeated)
	}
	return e
}
