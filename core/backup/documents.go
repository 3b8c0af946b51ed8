package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// kind returns the kind of a document of the backup, or nil if this release does not know it.
func (key docKey) kind(k *catalog.Kept) *storedstate.Kind {
	return storedstate.OfDocument(k.Table().ID, key.owner, nameOf(key.pk))
}

// requireReleases refuses a backup with a kind of document that the previous release lacks, while
// the database can still be rolled back.
func (r *restoring) requireReleases(ctx context.Context) error {
	isNew := func(k *storedstate.Kind) bool {
		return k != nil && r.hasKind(k) && k.Since > upgrade.Release(upgrade.Minimum)
	}
	for _, k := range storedstate.Tables(isNew) {
		docs, err := r.docs(k)
		if err != nil {
			return err
		}
		for key := range docs {
			if kind := key.kind(k); isNew(kind) { // all new kinds are of the same release
				return kind.Since.Require(ctx, r.Tables, "the backup's "+k.Table().FullName())
			}
		}
	}
	if err := r.requireSyntax(ctx); err != nil {
		return err
	}
	if err := r.requireGrants(ctx); err != nil {
		return err
	}
	if err := r.requireGroupPayers(ctx); err != nil {
		return err
	}
	return r.requireDefinitions(ctx)
}

// documents restores erasures, accounts, groups, the audit log, and the notes on files that rows
// refer to. What is here already stays as it is.
func (r *restoring) documents(ctx context.Context) (err error) {
	r.added = make(map[*catalog.Kept]int)
	if _, err := r.addNewErasures(ctx); err != nil {
		return err
	}
	if r.added[catalog.KeptErasures], err = r.inheritErasures(ctx); err != nil {
		return err
	}
	if err := r.restorePushKeys(ctx); err != nil {
		return err
	}
	var groupsHere map[ident.UserID]bool
	if r.Scope == (Scope{}) {
		_, accounts, err := r.existing(ctx, catalog.KeptUsers)
		if err != nil {
			return err
		}
		var groups map[ident.UserID]string
		if groupsHere, groups, err = r.existing(ctx, catalog.KeptGroups); err != nil {
			return err
		}
		if r.Shard == 0 {
			const text = " are not restored, because their ids are already in use; the existing owners " +
				"now have the restored rows"
			r.noteNames("these accounts"+text, slices.Collect(maps.Values(accounts)))
			r.noteNames("these groups"+text, slices.Collect(maps.Values(groups)))
		}
	}
	for _, k := range storedstate.Tables(r.copies) {
		docs, err := r.docs(k)
		if err != nil {
			return err
		}
		if k == catalog.KeptGroups || k == catalog.KeptMembers {
			if err := r.applyMemberChanges(k, docs); err != nil {
				return err
			}
		}
		if k == catalog.KeptUsers {
			if err := r.resealGrants(ctx, docs); err != nil {
				return err
			}
		}
		if k == catalog.KeptPushSubscriptions {
			if docs, err = r.restorableSubscriptions(docs); err != nil {
				return err
			}
		}
		byShard := make(map[ident.ShardID][]writeset.Write)
		for key, rec := range docs {
			s, group := r.shardOfDocument(k, key)
			if groupsHere[group] || !r.inScope(k, key, s) || !r.restores(k, key, rec.Seq) {
				continue
			}
			payload, err := r.unnamed(k, key, rec)
			if err == nil && payload != nil {
				rec.Payload = payload
				payload, err = markRestored(k, key, rec, r.Now())
			}
			if err != nil {
				return err
			}
			if payload != nil {
				byShard[s] = append(byShard[s], writeset.Write{Table: k.Table(), User: key.owner,
					Op: row.Insert, PK: []byte(key.pk), Payload: payload})
			}
		}
		for s, writes := range byShard {
			if err := r.writeDocuments(ctx, k, s, writes); err != nil {
				return err
			}
		}
	}
	return nil
}

// shardOfDocument returns the shard of a document, and the group that it defines, if any.
func (r *restoring) shardOfDocument(k *catalog.Kept, key docKey) (ident.ShardID, ident.UserID) {
	switch kind := key.kind(k); {
	case kind == nil:
	case kind.Owner == storedstate.NamedGroup: // a dropped group whose rows are not removed yet
		group := ident.GroupID(nameOf(key.pk)).Owner()
		return r.DB.Layout().Of(group), group
	case kind.Owner == storedstate.Group:
		return r.DB.Layout().Of(key.owner), key.owner
	case key.owner != "":
		return r.DB.Layout().Of(key.owner), ""
	}
	return ident.SystemShard, ""
}

// existing returns the owners of the backup's accounts or groups that this server has as well, and
// the ids of those that merely have the same id.
func (r *restoring) existing(ctx context.Context, k *catalog.Kept) (
	here map[ident.UserID]bool, taken map[ident.UserID]string, err error,
) {
	docs, err := r.docs(k)
	if err != nil {
		return nil, nil, err
	}
	v, err := r.openView(ctx, r.shardsToRestore(&r.Restore)...)
	if err != nil {
		return nil, nil, err
	}
	defer v.Release()
	here, taken = make(map[ident.UserID]bool), make(map[ident.UserID]string)
	for key, rec := range docs {
		var theirs, ours struct { // the members that ddl.User and group.Group share
			ID      string
			Created time.Time
		}
		if err := k.Decode(rec, &theirs); err != nil {
			return nil, nil, err
		}
		s, _ := r.shardOfDocument(k, key)
		if theirs.ID == "" || !r.inScope(k, key, s) || !r.restores(k, key, rec.Seq) {
			continue
		}
		seq, err := k.On(s).Of(key.owner).Get(r.DB, v, nameOf(key.pk), &ours)
		if err != nil {
			return nil, nil, err
		}
		if seq == 0 && k == catalog.KeptGroups && r.Shard != 0 { // a user may have taken the id
			if seq, err = catalog.KeptUsers.Seq(r.DB, v, theirs.ID); err != nil {
				return nil, nil, err
			}
		}
		if seq == 0 {
			continue
		}
		if here[key.owner] = true; !ours.Created.Equal(theirs.Created) {
			taken[cmp.Or(key.owner, ident.UserID(theirs.ID))] = theirs.ID
		}
	}
	return here, taken, remoteshard.CheckLocal(v)
}

// restores reports whether a document is restored.
func (r *restoring) restores(k *catalog.Kept, key docKey, seq clock.Seq) bool {
	if kind := key.kind(k); kind == nil || !r.copies(kind) {
		return false
	}
	gone := r.gone.at(seq)
	switch k {
	case catalog.KeptUsers:
		id := ident.UserID(nameOf(key.pk))
		return id != system.RootUser && !gone(id) // root keeps the password it has here
	case catalog.KeptMembers:
		return !gone(ident.UserID(nameOf(key.pk)))
	}
	return !gone(key.owner)
}

// unnamed returns the payload of a document without users who were erased since, nil for one that
// is about them only.
func (r *restoring) unnamed(k *catalog.Kept, key docKey, rec row.Record) ([]byte, error) {
	take, users := cleanup.Unsign, r.gone
	switch key.kind(k).Erasure {
	case storedstate.EraseAudit:
		take, users.reused = audit.Without, nil // the audit log keeps the ids of dropped users
	case storedstate.EraseCreator:
	case storedstate.EraseIfNamed:
		take = func(doc json.RawMessage, gone func(ident.UserID) bool) (json.RawMessage, bool, error) {
			mentioned, err := joining.Mentions(doc, gone)
			return nil, mentioned, err
		}
	default:
		return rec.Payload, nil
	}
	var text json.RawMessage
	if err := k.Decode(rec, &text); err != nil {
		return nil, err
	}
	left, changed, err := take(text, users.at(rec.Seq))
	if err != nil || !changed {
		return rec.Payload, err
	}
	if left == nil {
		return nil, nil
	}
	w, err := k.Put(nameOf(key.pk), left, 0)
	return w.Payload, err
}

// markRestored returns the payload of a document, in which an account or member is marked so that
// flows don't take it for a new one. The next change of the document drops the mark. A guest
// counts as seen now, so that those of an old backup don't expire at once.
func markRestored(k *catalog.Kept, key docKey, rec row.Record, now time.Time) ([]byte, error) {
	var err error
	switch name := nameOf(key.pk); k {
	case catalog.KeptSchedules: // a higher count would repeat an old RUN FLOW
		err = editDocument(k, name, &rec, func(c *schedule.Change) { c.Runs = 0 })
	case catalog.KeptMembers:
		err = editDocument(k, name, &rec, func(m *flowrun.RestoredMark) { m.Restored = true })
	case catalog.KeptUsers:
		type account struct {
			ddl.User
			flowrun.RestoredMark
		}
		err = editDocument(k, name, &rec, func(a *account) {
			if a.Restored = true; a.Guest != nil {
				a.Guest.Seen = now.UTC()
			}
		})
	}
	return rec.Payload, err
}

// nameOf returns the name of a document out of its key.
func nameOf(pk string) string {
	name, _, err := value.CutKey([]byte(pk), value.Text)
	if err != nil {
		return ""
	}
	return name.Str()
}

// documentsAtOnce is how many documents one command writes.
const documentsAtOnce = 500

func (r *restoring) writeDocuments(
	ctx context.Context, k *catalog.Kept, s ident.ShardID, writes []writeset.Write,
) error {
	on := r.onShard(ctx, s)
	if err := on.Tell(ctx, k); err != nil {
		return err
	}
	for part := range slices.Chunk(writes, documentsAtOnce) {
		for {
			free, err := r.free(ctx, k, s, part)
			if err != nil {
				return err
			}
			if len(free) == 0 {
				break
			}
			err = on.Write(ctx, free...)
			if fault.Is(err, fault.DuplicateKey) && ctx.Err() == nil {
				continue // somebody was faster
			}
			if err != nil {
				return err
			}
			r.added[k] += len(free)
			break
		}
	}
	return nil
}

// free returns the documents that are not here.
func (r *restoring) free(
	ctx context.Context, k *catalog.Kept, s ident.ShardID, part []writeset.Write,
) (list []writeset.Write, err error) {
	v, err := r.openView(ctx, s)
	if err != nil {
		return nil, err
	}
	defer v.Release()
	p, ok := v.Partition(k.Table().Partition(s))
	if !ok {
		return part, nil
	}
	for _, w := range part {
		rec, found, err := table.Table{Part: p}.Peek(v, w.User, w.PK)
		if err != nil {
			return nil, err
		}
		if !found || rec.Deleted {
			list = append(list, w)
		}
	}
	return list, nil
}
