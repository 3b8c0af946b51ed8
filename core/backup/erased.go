package backup

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/erasure"
)

// An erasure must hold for backups that were taken before it, so a database keeps its list of
// erasures in sidecars: in each folder that it backs up to, and at the top of each storage with
// backups.
//
// The list in a folder applies to that folder. The lists at the top are for databases that were
// restored: their erasures must also hold for the folders of their predecessors, which they know
// nothing about. Unrelated databases may share a storage and have users with the same ids, so such
// a list applies only to relatives: each list names its database and all that it was restored
// from, and two databases are related if these sets overlap.

// erasedPrefix begins the name of a list of erasures. The id of the database follows.
const erasedPrefix = "erased-"

// tellErased updates the sidecars that a backup in a place needs. It makes no request if they have
// not changed since the last call.
func (b *Backups) tellErased(ctx context.Context, at *place) error {
	return errors.Join(b.writeErasures(ctx, at, at.Folder, false),
		b.writeErasures(ctx, at, "", false), b.writeSealingKey(ctx, at, false))
}

// TellErased updates the list of erasures in every folder that this database has backups in, and in
// every storage that has backups of any database. One that fails does not hold up the others.
func (b *Backups) TellErased(ctx context.Context) (err error) {
	defer func() {
		if now := time.Now(); err == nil {
			b.toldErased.Store(&now)
		} else {
			b.toldErased.Store(nil)
		}
	}()
	all, err := b.records()
	errs := []error{err, b.tellErasedHere(ctx)}
	var nodes []ident.NodeID
	for _, r := range all {
		errs = append(errs, b.locateFirstPack(ctx, r))
		nodes = append(nodes, b.otherFolders(r)...)
	}
	for _, node := range slices.Compact(slices.Sorted(slices.Values(nodes))) {
		if _, err := b.folderCalls.tellErased.On(ctx, node, struct{}{}); err != nil {
			errs = append(errs, fault.Wrap(fault.CodeOf(err), err,
				"write the list of erased users next to the backups on node %d", node))
		}
	}
	return errors.Join(errs...)
}

// tellErasedHere is TellErased for the storages as this node sees them.
func (b *Backups) tellErasedHere(ctx context.Context) error {
	all, err := b.records()
	if err != nil {
		return err
	}
	folders := make(map[location]bool)
	for _, r := range all {
		folders[r.location()] = true
	}
	var errs []error
	for l := range folders {
		at, err := b.at(ctx, l.storage, l.folder, false)
		if err == nil {
			err = errors.Join(b.writeErasures(ctx, at, l.folder, true), b.writeSealingKey(ctx, at, true))
		}
		if !fault.Is(err, fault.NotFound) { // the storage was dropped
			errs = append(errs, err)
		}
	}
	return errors.Join(append(errs, b.tellStorages(ctx))...)
}

// tellErasedIfDue calls TellErased if that has failed, or has not run for a while. Until a storage
// has the list, a restore from it would bring an erased user back.
func (b *Backups) tellErasedIfDue(ctx context.Context) error {
	if last := b.toldErased.Load(); last != nil && time.Since(*last) < tryLook {
		return nil
	}
	return b.TellErased(ctx)
}

// tellStorages updates the list of erasures at the top of every storage with backups.
func (b *Backups) tellStorages(ctx context.Context) error {
	own, err := b.Erasures.List(ctx)
	if err != nil || len(own.Erased) == 0 {
		return err
	}
	ids, err := b.Storages.IDs()
	errs := []error{err}
	for _, id := range ids {
		has, err := b.Storages.HasBackups(ctx, id)
		if has {
			var top *place
			if top, err = b.at(ctx, id, "", false); err == nil {
				err = b.writeErasures(ctx, top, "", true)
			}
		}
		if err != nil {
			errs = append(errs, fault.Wrap(fault.CodeOf(err), err,
				"write the list of erased users to storage %s", id))
		}
	}
	return errors.Join(errs...)
}

// writeErasures updates this database's list in a folder of a place's storage, "" for the top. The
// list only grows, even if the server was started on an older copy of its data directory.
func (b *Backups) writeErasures(ctx context.Context, at *place, folder string, recheck bool) error {
	content := func(ctx context.Context) ([]byte, error) {
		own, err := b.Erasures.List(ctx)
		if err != nil {
			return nil, err
		}
		own = erasure.Merge(own, &erasure.List{Databases: append([]string{b.Database},
			b.Storages.Was...)})
		// A folder needs the list even without erasures, to pass on where its database comes from.
		if len(own.Erased) == 0 && (folder == "" || len(own.Databases) == 1) {
			return nil, nil
		}
		if len(own.Erased) > 0 {
			own.Authors = b.authorTags()
		}
		return json.Marshal(own)
	}
	merge := func(content, stored []byte) ([]byte, error) {
		var own, old erasure.List
		if err := errors.Join(json.Unmarshal(content, &own), json.Unmarshal(stored, &old)); err != nil {
			return nil, fault.Wrap(fault.Corruption, err, "read the list of erased users")
		}
		return json.Marshal(erasure.Merge(&own, &old))
	}
	name := folder + erasedPrefix + b.Database
	err := b.writeSidecar(ctx, at, sidecar{name, content, merge}, recheck)
	if err != nil || folder == "" || at.key == "" {
		return err
	}
	sealed := *at
	sealed.key = b.Storages.Key
	return b.writeSidecar(ctx, &sealed, sidecar{spareList(name), content, merge}, recheck)
}

// spareList returns the name of the second copy of a folder's list of erasures. After backup.key
// has changed, the list has the new key and the backups next to it the old one. The copy is
// encrypted with storage.credentials_key, which the old key opens as a sidecar.
func spareList(name string) string {
	folder, file := path.Split(name)
	return folder + "spare-" + file
}

// spareErasureList reads the second copy of a list, or returns nil if it can't.
func (p *place) spareErasureList(ctx context.Context, name string) (*erasure.List, error) {
	keys, err := p.sealingKeys(ctx)
	for _, key := range keys {
		sealed := *p
		sealed.key = key
		l, err := sealed.erasureList(ctx, spareList(name))
		if !unreadable(err) && !fault.Is(err, fault.NotFound) {
			return l, err
		}
	}
	return nil, err
}

// unsign takes users who are gone out of a definition that says who has made it.
func unsign[T any](def *T, gone func(ident.UserID) bool) error {
	text, err := json.Marshal(def)
	if err != nil {
		return err
	}
	left, changed, err := cleanup.Unsign(text, gone)
	if err != nil || !changed {
		return err
	}
	next := new(T)
	err = json.Unmarshal(left, next)
	*def = *next
	return err
}

// erasures returns the erasures that this database knows of, and those listed in a place.
func (b *Backups) erasures(ctx context.Context, at *place) (*erasure.List, error) {
	own, err := b.Erasures.List(ctx)
	if err != nil {
		return nil, err
	}
	own.Databases = nil // those of the result are the backups' ancestors
	names, err := at.sidecarNames(ctx, erasedPrefix)
	if err != nil {
		return nil, err
	}
	lists := make([]*erasure.List, len(names))
	for i, name := range names {
		lists[i], err = at.erasureList(ctx, name)
		if isKeyError(err) {
			if spare, failed := at.spareErasureList(ctx, name); spare != nil || failed != nil {
				lists[i], err = spare, failed
			}
		}
		if unreadable(err) {
			return nil, fault.Wrap(fault.CodeOf(err), err, "the list of erased users, %s, is damaged or "+
				"needs another backup.key; if you remove it, users erased after the backup will return", name)
		}
		if err != nil {
			return nil, err
		}
	}
	return erasure.Merge(own, lists...), nil
}

func (p *place) erasureList(ctx context.Context, name string) (*erasure.List, error) {
	doc, err := p.document(ctx, name)
	if err != nil {
		return nil, err
	}
	l := new(erasure.List)
	if err := json.Unmarshal(doc, l); err != nil {
		return nil, fault.Wrap(fault.Corruption, err, "read %s", name)
	}
	return l, nil
}

// addRelativesErasures adds the erasures of the backup's relatives to r.gone, from all storages. A
// database that restores its own backup is still in service, so its relatives are mere copies, and
// their erasures don't count.
func (r *restoring) addRelativesErasures(ctx context.Context) error {
	source := r.links[0].Database
	all := erasure.Merge(r.gone.erased, &erasure.List{Databases: []string{source}})
	r.gone.erased = all
	if r.own {
		return nil
	}
	ids, err := r.Storages.IDs()
	if err != nil {
		return err
	}
	family := all.Databases
	for _, id := range ids {
		top, err := r.Backups.at(ctx, id, "", false)
		var names []string
		if err == nil {
			names, err = top.sidecarNames(ctx, erasedPrefix)
		}
		errs := []error{err}
		for _, name := range names {
			l, err := top.erasureList(ctx, name)
			errs = append(errs, err)
			if err != nil || !slices.ContainsFunc(l.Databases, func(db string) bool {
				return slices.Contains(family, db)
			}) {
				continue
			}
			before := len(all.Erased)
			if all = erasure.Merge(all, l); len(all.Erased) > before {
				r.notef("applied %d erasures from %s in storage %s, the list of a database with the same "+
					"origin", len(all.Erased)-before, name, id)
			}
		}
		if err := errors.Join(errs...); err != nil {
			if ctx.Err() != nil || id == r.place.Storage && fault.CodeOf(err).Info().Retryable {
				return err
			}
			r.notef("a list of erased users in storage %s could not be read, so repeat any erasure "+
				"that is newer than the backup (%v)", id, err)
		}
	}
	r.gone.erased = all
	return nil
}

// inheritErasures makes the restore's erasures this database's own. A namespace comes without
// accounts and so without erasures, but later erasures here must still hold for its source.
func (r *restoring) inheritErasures(ctx context.Context) (added int, err error) {
	from := r.gone.erased
	if r.Scope != (Scope{}) {
		from = &erasure.List{Databases: from.Databases}
	}
	return r.Erasures.Inherit(ctx, from)
}

// addNewErasures adds the erasures and the reused ids from after the restore began, and reports
// whether there are any.
func (r *restoring) addNewErasures(ctx context.Context) (bool, error) {
	own, err := r.Erasures.List(ctx)
	if err != nil {
		return false, err
	}
	own.Databases = nil
	before := r.gone
	r.gone.erased = erasure.Merge(r.gone.erased, own)
	if err := r.loadReusedIDs(); err != nil {
		return false, err
	}
	return len(r.gone.erased.Erased) > len(before.erased.Erased) ||
		!maps.Equal(r.gone.reused, before.reused), nil
}

// fillWithoutErased fills the tables, and then removes the users who were erased meanwhile: their
// erasure may have ended before their rows arrived. Any later erasure finds the rows by itself.
func (r *restoring) fillWithoutErased(ctx context.Context, f *filling) error {
	if err := f.fill(); err != nil {
		return err
	}
	found, err := r.addNewErasures(ctx)
	if err != nil {
		return err
	}
	f.gone = r.gone
	if err := f.restoreCounters(); err != nil || !found {
		return err
	}
	for _, t := range f.tables {
		if !t.is.PerUser() {
			continue
		}
		err := f.eachShard(t, func(in filledShard) error {
			return in.eachOwner(func(u ident.UserID) error {
				if !r.gone.since(u, r.as) {
					return nil
				}
				return f.erase(t, u, f.Clock.Now())
			})
		})
		if err != nil {
			return err
		}
	}
	if err := f.apply(); err != nil {
		return err
	}
	if err := f.findAuthors(); err != nil {
		return err
	}
	return f.replaceStoredAuthors(true)
}
