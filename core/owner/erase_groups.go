package owner

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/receipt"
	"github.com/kalamdb/kalamdb-go/core/erasure"
)

// ERASE USER ... WITH GROUPS gives each unshared group an erasure of its own, under the hash of the
// group as an owner. Backups and restores then leave it out exactly as they do a user. The user's
// job carries out these erasures, in steps that may be repeated after a crash:
//
//  1. It records the ids of the groups in the user's erasure, since a dropped group can't be found.
//  2. It drops each group, on the condition that it still has had no other member.
//  3. Only then does it record the group's erasure. If it did that first, a restore would leave out
//     a group that somebody has joined in between.
//  4. It removes the groups from the stores together with the user. Until their erasures have
//     ended, CREATE GROUP refuses their ids.

// maxKeptGroups bounds the groups that the job's message names.
const maxKeptGroups = 100

// dropUnsharedGroups does the first three steps, and sets x.groups. Without WITH GROUPS it only
// records the groups that the job will name.
func (x *erasing) dropUnsharedGroups(ctx context.Context) error {
	e, err := x.findUnsharedGroups(ctx)
	if err != nil {
		return err
	}
	for i, id := range e.Unshared {
		x.w.Say("dropping group %d of %d", i+1, len(e.Unshared))
		part, err := x.beginErasingGroup(ctx, &e, id)
		if err != nil {
			return err
		}
		if part != nil && part.Ended == nil {
			x.groups = append(x.groups,
				&erasing{Owners: x.Owners, w: x.w, name: part.Name(), user: id.Owner(), alias: x.alias})
		}
	}
	return nil
}

func (x *erasing) findUnsharedGroups(ctx context.Context) (erasure.Erasure, error) {
	never, unknown, err := x.Groups.Unshared(ctx, x.user)
	if err != nil {
		return erasure.Erasure{}, err
	}
	if len(never) == 0 && len(unknown) == 0 {
		e, _, err := x.Erasures.Get(x.name)
		return e, err
	}
	return x.Erasures.Change(ctx, x.name, func(e *erasure.Erasure) error {
		if e.WithGroups {
			e.Unshared, e.Kept = union(e.Unshared, never), union(e.Kept, unknown)
		} else {
			e.Kept = union(e.Kept, never, unknown)
		}
		e.Kept = e.Kept[:min(len(e.Kept), maxKeptGroups+1)]
		return nil
	})
}

func union(lists ...[]ident.GroupID) []ident.GroupID {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// beginErasingGroup drops a group and returns its erasure, or nil if it has had another member.
func (x *erasing) beginErasingGroup(ctx context.Context, of *erasure.Erasure, id ident.GroupID) (
	*erasure.Erasure, error,
) {
	last, err := x.Erasures.Last(id.Owner())
	if err != nil || last != nil && last.PartOf == of.ID {
		return last, err
	}
	if gone, err := x.Groups.DropUnshared(ctx, id); !gone || err != nil {
		return nil, err
	}
	now := x.Now().UTC()
	part := &erasure.Erasure{ID: x.Gen.ULID(), Time: now, PartOf: of.ID, Job: of.Job}
	write, err := x.Erasures.BeginPart(ctx, part, id.Owner())
	if err != nil {
		return nil, err
	}
	if err := x.Tables.Write(ctx, write); err != nil {
		return nil, err
	}
	return part, x.Erasures.Note(ctx, x.name, receipt.Place{
		Place: "groups that never had another member", Count: 1, At: now.Truncate(time.Second)})
}

// keptGroupsNote returns the end of the job's message, which names the groups that are left without
// members.
func keptGroupsNote(e *erasure.Erasure) string {
	if len(e.Kept) == 0 {
		return ""
	}
	var names []string
	for _, id := range e.Kept[:min(len(e.Kept), maxKeptGroups)] {
		names = append(names, string(id))
	}
	if len(e.Kept) > maxKeptGroups {
		names = append(names, "and more, which have 0 members in system.groups")
	}
	reason := "the statement did not have WITH GROUPS"
	if e.WithGroups {
		reason = "they pay for themselves, or it is not known that they never had another member"
	}
	return fmt.Sprintf("; these groups of the user have no members now, and were kept because %s "+
		"(DROP GROUP removes them): %s", reason, strings.Join(names, ", "))
}
