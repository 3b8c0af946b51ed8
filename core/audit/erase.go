package audit

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Erase removes all entries that name a user, as who did something or for whom or to whom it was
// done, and returns how many documents these were in. An entry that may be a group's instead only
// loses the id. Each node has to have written what it counts.
func (l *Log) Erase(ctx context.Context, user ident.UserID) (changed int64, err error) {
	err = l.erases.Each(ctx, l.shards(), user, func(_ ident.ShardID, n int64) error {
		changed += n
		return nil
	})
	return changed, err
}

func (l *Log) eraseHere(
	ctx context.Context, s ident.ShardID, user ident.UserID, emit func(int64) error,
) error {
	g, changed := l.ledgers.Of(s), int64(0)
	kept := catalog.KeptAudit.On(s)
	err := g.alone(ctx, func(ctx context.Context) error {
		if err := g.write(ctx); err != nil {
			return err
		}
		v := g.tables.DB.View()
		list, err := kept.Documents(g.tables.DB, v, func(d *catalog.Document) (bool, error) {
			left, names, err := Without(d.Text, func(u ident.UserID) bool { return u == user })
			d.Text = left
			return names, err
		})
		v.Release()
		for len(list) > 0 && err == nil {
			n := min(len(list), flushChunk)
			var writes []writeset.Write
			for _, d := range list[:n] {
				if writes, err = l.appendRewrite(writes, d.Name, d.Text, d.Seq); err != nil {
					return err
				}
			}
			err = g.tables.Write(ctx, writes...)
			list, changed = list[n:], changed+int64(n)
		}
		return err
	})
	if err != nil {
		return err
	}
	return emit(changed)
}

// appendRewrite appends the writes that replace a document with what Without has left of it.
func (l *Log) appendRewrite(
	writes []writeset.Write, name string, left json.RawMessage, seq clock.Seq,
) ([]writeset.Write, error) {
	if left == nil {
		return append(writes, catalog.KeptAudit.Delete(name, seq)), nil
	}
	var e Entry
	if err := json.Unmarshal(left, &e); err != nil {
		return nil, err
	}
	if e.hasActKey() { // its hash would confirm a guess of the id
		writes, seq = append(writes, catalog.KeptAudit.Delete(name, seq)), 0
		e.ID = timeKey(e.Time) + l.Gen.ULID()
		name = e.ID
	}
	w, err := catalog.KeptAudit.Put(name, e, seq)
	return append(writes, w), err
}

// Without returns what a document of the log has that is not about users who are gone, nil for
// nothing, and whether it names any of them.
func Without(text json.RawMessage, gone func(ident.UserID) bool) (
	left json.RawMessage, names bool, err error,
) {
	var e Entry
	if err := json.Unmarshal(text, &e); err != nil {
		return nil, false, fault.Wrap(fault.Corruption, err, "read the audit log")
	}
	var kept []Entry
	for _, part := range append([]Entry{e}, e.More...) {
		part.More = nil
		names = part.maskAmbiguous(gone) || names
		packed := len(part.Users) > 0
		before := len(part.Users)
		part.Users = slices.DeleteFunc(part.Users, func(s share) bool {
			return part.isUser(s.User) && gone(s.User)
		})
		drop := part.names(gone) || packed && len(part.Users) == 0
		names = names || drop || len(part.Users) < before
		if !drop {
			kept = append(kept, part)
		}
	}
	if !names || len(kept) == 0 {
		return nil, names, nil
	}
	first := kept[0]
	first.ID, first.More = e.ID, kept[1:]
	left, err = json.Marshal(first)
	return left, true, err
}

// erasedOwner replaces an id that may have been a user's or a group's. No user can have it.
var erasedOwner = ident.GroupID("(erased)").Owner()

// maskAmbiguous removes the ids of owners who are gone from an entry that does not say whether they
// are users or groups, and reports whether there were any. The entry stays, since it may be the
// record of another owner with the same id.
func (e *Entry) maskAmbiguous(gone func(ident.UserID) bool) (masked bool) {
	if e.Marked || e.Object == "" || len(e.Users) == 0 && !e.hasActKey() {
		return false // only the counted uses of tables can be for a group
	}
	mask := func(owner *ident.UserID, requestID *string) {
		if _, isGroup := owner.Group(); isGroup || *owner == "" || !e.isUser(*owner) {
			return
		}
		if gone(*owner) || gone(ident.GroupID(*owner).Owner()) {
			*owner, *requestID, masked = erasedOwner, "", true
		}
	}
	mask(&e.ActingFor, &e.RequestID)
	for i := range e.Users {
		mask(&e.Users[i].User, &e.Users[i].RequestID)
	}
	return masked
}

// hasActKey reports whether an entry's id is the result of act.key.
func (e *Entry) hasActKey() bool { return len(e.ID) == len(act{}.key()) }

func (e *Entry) names(gone func(ident.UserID) bool) bool {
	return gone(e.Actor) || e.isUser(e.ActingFor) && gone(e.ActingFor) ||
		aboutUser[e.Kind] && gone(ident.UserID(e.Object))
}

// isUser reports whether an entry's ActingFor is an owner, and not the * of ns.*.t.
func (e *Entry) isUser(actingFor ident.UserID) bool {
	return actingFor != "*" || e.Object == "" || aboutUser[e.Kind]
}

// aboutUser has the kinds of entries whose Object is a user. In all others it is a table, a
// namespace, a group or the like, which may have the same name as a user. The entries of sign-up
// need not be listed, because their Object is their Actor.
var aboutUser = map[string]bool{
	"CREATE USER": true, "ALTER USER": true, "DROP USER": true, "RESTORE USER": true,
	"BLOCK USER": true, "UNBLOCK USER": true, "OPEN DIRECT GROUP": true,
}
