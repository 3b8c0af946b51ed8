package memory

import "github.com/kalamdb/kalamdb-go/commons/fault"

// A user's inbox also holds results for groups that strangers added the user to. Together these
// get at most half of Limits.UserLive. Large ones get only the first quarter, so that they leave
// room for ordinary conversations.
const (
	untrustedShare      = 2
	largeUntrustedShare = 4
	smallResultShare    = 256 // a result above this part of Limits.UserLive is large
)

// Untrusted returns the payer for the same user's live queries on a group that they don't trust.
func (p Payer) Untrusted() Payer {
	p.untrusted = p.class == ordinaryUser
	return p
}

// Whole returns the payer whose share p is a part of.
func (p Payer) Whole() Payer {
	p.untrusted = false
	return p
}

// untrustedCeiling returns the most that a user's untrusted accounts may hold together when one
// of them asks for a total of size bytes.
func (l Limits) untrustedCeiling(size int64) int64 {
	if size > l.UserLive/smallResultShare {
		return l.UserLive / largeUntrustedShare
	}
	return l.UserLive / untrustedShare
}

// CheckUntrusted returns an error if p is untrusted, pays for the account, and is past its limit,
// which Set and Transfer can cause. The caller must then end p's use of the memory.
func (a *Account) CheckUntrusted(p Payer) error {
	if !p.untrusted || a == nil || a.budget == nil {
		return nil
	}
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if a.payer != p || b.exceededLocked(a, 0) != untrustedLimit {
		return nil
	}
	b.refusals++
	return b.untrustedRefusal()
}

func (b *Budget) untrustedRefusal() error {
	return fault.New(fault.SubscriptionLimit, "groups that other users added the user to need "+
		"more than their part of limits.user.live_memory (%s); leave some, or narrow the query",
		formatSize(b.limits.UserLive))
}
