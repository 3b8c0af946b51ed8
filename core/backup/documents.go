package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// systemTables are those that a backup of a scope has, beside rows of users. Storages are there
// only so that a restore can name them.
func (s Scope) systemTables() []*catalog.Kept {
	list := []*catalog.Kept{catalog.KeptNamespaces, catalog.KeptTables}
	if s.Owner == "" {
		list = append(list, catalog.KeptStorages, catalog.KeptFlows, catalog.KeptTopics,
			catalog.KeptTopicEnds, catalog.KeptTopicGroups, catalog.KeptProcedures, catalog.KeptWebhooks)
	}
	if s != (Scope{}) { // a restore leaves out the rows of groups that were dropped
		list = append(list, catalog.KeptGroups)
	}
	if s == (Scope{}) {
		list = append(list, catalog.KeptPushKeys, catalog.KeptModels)
	}
	return append(list, s.copiedTables()...)
}

// copiedTables are the system tables whose documents a restore copies. Groups follow their members,
// so a group that exists is complete even if a restore was interrupted.
func (s Scope) copiedTables() []*catalog.Kept {
	if s != (Scope{}) {
		return []*catalog.Kept{catalog.KeptUploads}
	}
	return []*catalog.Kept{catalog.KeptUploads, catalog.KeptUsers, catalog.KeptJoined,
		catalog.KeptBlocks, catalog.KeptDirectGroups, catalog.KeptReceivedInvites,
		catalog.KeptPushSubscriptions, catalog.KeptPushEndpoints,
		catalog.KeptInvites, catalog.KeptOpenGroups,
		catalog.KeptMembers, catalog.KeptGroups, catalog.KeptAudit}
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
	for _, k := range r.copiedTables() {
		docs, err := r.docs(k)
		if err != nil {
			return err
		}
		if k == catalog.KeptGroups || k == catalog.KeptMembers {
			if err := r.applyMemberChanges(k, docs); err != nil {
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
	owner := key.owner
	if k == catalog.KeptGroups && owner == "" { // a dropped group whose rows are not removed yet
		owner = ident.GroupID(nameOf(key.pk)).Owner()
	}
	switch {
	case owner == "":
		return ident.SystemShard, ""
	case k == catalog.KeptGroups || k == catalog.KeptMembers,
		k == catalog.KeptInvites || k == catalog.KeptOpenGroups:
		return r.DB.Layout().Of(owner), owner
	}
	return r.DB.Layout().Of(owner), ""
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
		var theirs, ours struct {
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
	gone := r.gone.at(seq)
	switch k {
	case catalog.KeptUsers:
		id := ident.UserID(nameOf(key.pk))
		return id != system.RootUser && !gone(id) // root keeps the password it has here
	case catalog.KeptMembers:
		return !gone(ident.UserID(nameOf(key.pk)))
	case catalog.KeptUploads:
		return strings.HasPrefix(nameOf(key.pk), commit.HeldPrefix) && !gone(key.owner)
	}
	return !gone(key.owner)
}

// unnamed returns the payload of a document without users who were erased since, nil for one that
// is about them only.
func (r *restoring) unnamed(k *catalog.Kept, key docKey, rec row.Record) ([]byte, error) {
	take, users := cleanup.Unsign, r.gone
	switch k {
	case catalog.KeptAudit:
		take, users.reused = audit.Without, nil // the audit log keeps the ids of dropped users
	case catalog.KeptGroups, catalog.KeptMembers:
	case catalog.KeptInvites, catalog.KeptReceivedInvites, catalog.KeptBlocks,
		catalog.KeptDirectGroups, catalog.KeptPushSubscriptions, catalog.KeptPushEndpoints:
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
	if k != catalog.KeptUsers && k != catalog.KeptMembers {
		return rec.Payload, nil
	}
	var doc map[string]json.RawMessage
	if err := k.Decode(rec, &doc); err != nil || doc == nil {
		return rec.Payload, err
	}
	doc["restored"] = json.RawMessage("true")
	if text := doc["guest"]; text != nil {
		var guest ddl.Guest
		err := json.Unmarshal(text, &guest)
		if guest.Seen = now.UTC(); err == nil {
			doc["guest"], err = json.Marshal(guest)
		}
		if err != nil {
			return nil, fault.Wrap(fault.Corruption, err, "read a guest's account in the backup")
		}
	}
	w, err := k.Put(nameOf(key.pk), doc, 0)
	return w.Payload, err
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
