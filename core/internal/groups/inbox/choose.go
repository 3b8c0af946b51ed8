// Package inbox chooses the groups that a live query over ns.groups.t follows when its user has
// more than live.groups. It changes nothing and starts no goroutines.
//
// Following whichever groups were written to last would let a stranger displace them all, by
// adding the user to new groups and writing there. So activity decides only among groups that have
// the same standing:
//
//  1. Trusted groups come first: those that the user created or writes in, or was added to by a
//     service or dba. No other user can make a group trusted.
//  2. The remaining slots go to the users who added this one to the other groups, one slot per
//     membership, oldest first. Each inviter's slots hold their groups that were active last.
//  3. An inviter who has more than half of these slots yields the excess to later inviters, so
//     one flood of groups does not shut out everybody who comes after it.
//
// Equal shares for all inviters were rejected: a stranger with many accounts would then displace
// groups that the user already had.
package inbox

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Group describes one of a user's groups.
type Group struct {
	ID      ident.GroupID `json:"id"`
	Joined  time.Time     `json:"joined"`
	Inviter ident.UserID  `json:"inviter"`
	Trusted bool          `json:"trusted,omitempty"`
	// Active is the seq of the last change in the table or, without rows, the time of joining.
	Active clock.Seq `json:"active"`
}

// Choose returns up to limit of the groups, as the package comment describes.
func Choose(groups []Group, limit int) []ident.GroupID {
	groups = slices.SortedFunc(slices.Values(groups), func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.Active, a.Active), cmp.Compare(a.ID, b.ID))
	})
	var chosen []ident.GroupID
	var others []Group
	for _, g := range groups {
		if !g.Trusted {
			others = append(others, g)
		} else if len(chosen) < limit {
			chosen = append(chosen, g.ID)
		}
	}
	slots := allotSlots(others, limit-len(chosen))
	for _, g := range others {
		if slots[g.Inviter] > 0 {
			slots[g.Inviter]--
			chosen = append(chosen, g.ID)
		}
	}
	return chosen
}

// allotSlots divides free slots among the inviters of groups.
func allotSlots(groups []Group, free int) map[ident.UserID]int {
	groups = slices.SortedFunc(slices.Values(groups), func(a, b Group) int {
		return cmp.Or(a.Joined.Compare(b.Joined), cmp.Compare(a.ID, b.ID))
	})
	free = min(free, len(groups))
	slots := make(map[ident.UserID]int)
	var largest ident.UserID
	for _, g := range groups[:free] {
		if slots[g.Inviter]++; slots[g.Inviter] > slots[largest] {
			largest = g.Inviter
		}
	}
	// The other inviters take turns: each gets a first slot before any gets a second.
	type claim struct {
		inviter ident.UserID
		turn    int
	}
	var claims []claim
	turns := maps.Clone(slots)
	for _, g := range groups[free:] {
		if g.Inviter != largest {
			claims = append(claims, claim{g.Inviter, turns[g.Inviter]})
			turns[g.Inviter]++
		}
	}
	slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Compare(a.turn, b.turn) })
	for _, c := range claims {
		if slots[largest] <= (free+1)/2 {
			break
		}
		slots[largest]--
		slots[c.inviter]++
	}
	return slots
}
