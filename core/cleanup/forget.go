package cleanup

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Forget removes what shards keep that names a user whose rows are gone: history of the system
// tables, results of requests, names in journals, and who has made a group or a table. With no user
// it removes the history of accounts that are gone, and of erasures.
func (c *Cleaner) Forget(ctx context.Context, user ident.UserID, shards []ident.ShardID) (
	removed int64, err error,
) {
	w := job.NewWork(job.Request{Kind: job.Erase})
	if user != "" {
		w.Params = job.ForOwner(user)
	}
	err = c.Parts.Run(ctx, w, shards, func(all *job.Done) string {
		removed = all.Rows
		return ""
	})
	return removed, err
}

// forgetKeys bounds the keys of one command.
const forgetKeys = 500

func (c *Cleaner) forgetShard(ctx context.Context, p *job.Part) error {
	user, _ := job.OwnerOf(p.Request.Params)
	if user != "" {
		if c.EraseDocuments != nil {
			if err := c.EraseDocuments(ctx, p.Shard, user); err != nil {
				return err
			}
		}
		if err := c.anonymise(ctx, p, user); err != nil {
			return err
		}
	}
	keys, err := c.traces(p.Shard, user)
	for len(keys) > 0 && err == nil {
		n := min(len(keys), forgetKeys)
		out, failed := replica.Propose(ctx, p.Log, &command.Command{
			Shard: p.Shard, Clock: c.Clock.Now(), Forget: &command.Forget{Keys: keys[:n]},
		})
		if err = failed; err == nil {
			err = out.Err
		}
		p.Tell(job.Done{Rows: int64(n)})
		keys = keys[n:]
	}
	return err
}

// traces returns the keys that Forget removes from a shard.
func (c *Cleaner) traces(s ident.ShardID, user ident.UserID) (keys []command.Forgotten, err error) {
	v := c.DB.View()
	defer v.Release()
	if user != "" {
		own, err := c.Machine.Partition(s)
		if err != nil {
			return nil, err
		}
		list, err := apply.Naming(v, own, user)
		if err != nil {
			return nil, err
		}
		for _, key := range list {
			keys = append(keys, command.Forgotten{Key: key})
		}
		tables := c.Catalog.Snapshot().All()
		for _, k := range catalog.AllKept() {
			tables = append(tables, k.Table())
		}
		for _, t := range tables {
			part, ok := c.DB.Partition(t.Partition(s))
			if !ok {
				continue
			}
			key := table.ErasedKey(user)
			if _, found, err := v.Get(part.Unguarded(), key); err != nil { // in every shard
				return nil, err
			} else if found {
				keys = append(keys, command.Forgotten{Table: t.ID, Key: key})
			}
		}
	}
	withHistory := catalog.AllKept()
	if user == "" {
		withHistory = storedstate.EraseLast.Tables()
	}
	for _, k := range withHistory {
		part, ok := c.DB.Partition(k.Table().Partition(s))
		if !ok {
			continue
		}
		h := &history{kept: k, view: v, part: part, user: user, gone: make(map[string]bool)}
		if err := h.read(); err != nil {
			return nil, err
		}
		keys = append(keys, h.keys...)
	}
	return keys, nil
}

// history finds what a system table keeps of a user, or of rows that are gone, beside its rows.
type history struct {
	kept *catalog.Kept
	view *store.View
	part store.Partition
	user ident.UserID // "" for any
	gone map[string]bool
	keys []command.Forgotten
}

func (h *history) add(key []byte) {
	h.keys = append(h.keys, command.Forgotten{Table: h.kept.Table().ID, Key: bytes.Clone(key)})
}

// about reports whether a record of an owner is of the user, or names them.
func (h *history) about(owner ident.UserID, rec row.Record) (bool, error) {
	if h.user == "" || owner == h.user {
		return true, nil
	}
	var doc json.RawMessage
	err := h.kept.Decode(rec, &doc)
	return h.user.NamedInJSON(doc), err
}

// isOwnLabel reports whether a primary key is that of a note about one of the user's labels.
func (h *history) isOwnLabel(pk []byte) bool {
	if h.kept != catalog.KeptLabels {
		return false
	}
	name, _, err := value.CutKey(pk, value.Text)
	return err == nil && strings.HasPrefix(name.Str(), labels.AuthorPrefix(h.user))
}

func (h *history) read() error {
	lo, hi := row.RowSpace()
	err := h.each(lo, hi, func(key, value []byte) error {
		rec, err := row.ParseRecord(value)
		if err != nil || !rec.Deleted {
			return err
		}
		owner, pk, err := row.SplitKey(key)
		if err != nil {
			return err
		}
		about, err := h.about(owner, rec)
		if about || h.isOwnLabel(pk) {
			h.gone[string(key[1:])] = true
			h.add(key)
			h.add(row.TombstoneKey(rec.Seq, owner, pk))
		}
		return err
	})
	if err != nil {
		return err
	}
	lo, hi = row.VersionSpace()
	err = h.each(lo, hi, func(key, value []byte) error {
		rec, err := row.ParseRecord(value)
		if err != nil {
			return err
		}
		owner, pk, err := row.SplitVersionKey(key)
		if err != nil {
			return err
		}
		about := h.gone[string(row.Key(owner, pk)[1:])] ||
			h.user == "" && h.kept == catalog.KeptErasures
		if !about && h.user != "" {
			if about, err = h.about(owner, rec); err != nil {
				return err
			}
		}
		if about {
			h.add(key)
		}
		return nil
	})
	if err != nil {
		return err
	}
	lo, hi = row.ChangeSpace()
	return h.each(lo, hi, func(key, value []byte) error {
		owner, _, err := row.SplitChangeKey(key)
		if err != nil {
			return err
		}
		change, err := row.ParseChange(value)
		if err == nil && (h.user != "" && owner == h.user ||
			h.gone[string(row.Key(owner, change.PK)[1:])]) {
			h.add(key)
		}
		return err
	})
}

func (h *history) each(lo, hi []byte, f func(key, value []byte) error) error {
	it := h.view.Scan(h.part, store.Range{Lo: lo, Hi: hi})
	defer it.Close()
	for it.Next() {
		if err := f(it.Key(), it.Value()); err != nil {
			return err
		}
	}
	return it.Err()
}

// signers are the fields that name who made or changed something.
var signers = map[string]bool{"created_by": true, "changed_by": true, "by": true}

// Signed returns the system tables from whose documents Forget removes the user as the creator.
func Signed() []*catalog.Kept { return storedstate.EraseCreator.Tables() }

// anonymise takes the user out of what others have, and says who has made or changed it.
func (c *Cleaner) anonymise(ctx context.Context, p *job.Part, user ident.UserID) error {
	tables := (&system.Tables{DB: c.DB, Log: p.Log, Clock: c.Clock}).On(p.Shard)
	for _, k := range Signed() {
		if _, ok := c.DB.Partition(k.Table().Partition(p.Shard)); !ok {
			continue
		}
		err := system.Retry(ctx, func() error {
			v := c.DB.View()
			defer v.Release()
			return k.On(p.Shard).EachNamed(c.DB, v, func(
				owner ident.UserID, name string, seq clock.Seq, decode func(any) error,
			) error {
				var text json.RawMessage
				if err := decode(&text); err != nil || !user.NamedInJSON(text) {
					return err
				}
				doc, changed, err := Unsign(text, func(u ident.UserID) bool { return u == user })
				if err == nil && k == catalog.KeptBackups {
					var of bool
					doc, of, err = unnamedBackup(doc, user)
					changed = changed || of
				}
				if err != nil || !changed {
					return err
				}
				w, err := k.Of(owner).Put(name, doc, seq)
				if err != nil {
					return err
				}
				return tables.Write(ctx, w)
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// nobody stands where a backup is of a user who was erased.
const nobody = "erased"

// unnamedBackup returns the record of a backup without the user, and whether it had them. It stays,
// as DROP BACKUP needs it to delete the files.
func unnamedBackup(text json.RawMessage, user ident.UserID) (
	left json.RawMessage, changed bool, err error,
) {
	var doc map[string]json.RawMessage
	if err := json.Unmarshal(text, &doc); err != nil {
		return text, false, err
	}
	var owner, trial, marks string
	for name, to := range map[string]*string{"owner": &owner, "trial": &trial, "trial_marks": &marks} {
		if len(doc[name]) > 0 {
			if err := json.Unmarshal(doc[name], to); err != nil {
				return text, false, err
			}
		}
	}
	if owner == string(user) {
		doc["owner"], changed = json.RawMessage(`"`+nobody+`"`), true
		delete(doc, "continuous") // there is nothing to go on with
	}
	if detail.Marks(marks).Names(trial, user) {
		delete(doc, "trial")
		delete(doc, "trial_marks")
		changed = true
	}
	if !changed {
		return text, false, nil
	}
	left, err = json.Marshal(doc)
	return left, true, err
}

// Unsign returns a document without the members that say that users who are gone have made
// something, and whether there were any.
func Unsign(text json.RawMessage, gone func(ident.UserID) bool) (
	left json.RawMessage, changed bool, err error,
) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var doc any
	if err := d.Decode(&doc); err != nil || !unsign(doc, gone) {
		return text, false, err
	}
	left, err = json.Marshal(doc)
	return left, true, err
}

func unsign(doc any, gone func(ident.UserID) bool) (changed bool) {
	switch doc := doc.(type) {
	case map[string]any:
		for name, v := range doc {
			if s, ok := v.(string); ok && signers[name] && gone(ident.UserID(s)) {
				delete(doc, name)
				changed = true
			} else if unsign(v, gone) {
				changed = true
			}
		}
	case []any:
		for _, v := range doc {
			changed = unsign(v, gone) || changed
		}
	}
	return changed
}
