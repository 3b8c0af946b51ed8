package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Drop deletes a backup, unless a later one needs it, and the files that no other one has.
func (b *Backups) Drop(ctx context.Context, id string) error {
	_, err := b.DropWithNote(ctx, id)
	return err
}

// DropWithNote is Drop. The note is not empty if the shared files had to stay, and says why.
func (b *Backups) DropWithNote(ctx context.Context, id string) (note string, err error) {
	r, err := b.record(id)
	if err == nil {
		err = b.locateFirstPack(ctx, r)
	}
	if err != nil {
		return "", err
	}
	others := b.otherFolders(r)
	if note, err = b.dropHere(ctx, id, len(others) > 0 && !r.Continuous); err != nil {
		return "", err
	}
	for _, node := range others {
		notes, err := b.folderCalls.drop.On(ctx, node, id)
		if err != nil {
			return "", fault.Wrap(fault.CodeOf(err), err, "drop backup %s from the folder of node %d",
				id, node)
		}
		note = cmp.Or(note, notes[0])
	}
	return note, b.forget(ctx, id)
}

// dropHere deletes a backup from its storage as this node sees it. With ifPresent it does nothing
// in a folder without packs of the backup, which may be the one that the leader is writing to.
func (b *Backups) dropHere(ctx context.Context, id string, ifPresent bool) (string, error) {
	err := b.deletePacks(ctx, id, ifPresent)
	if unknown, ok := errors.AsType[*needsUnknown](err); ok {
		return unknown.Error(), nil
	}
	return "", err
}

func (b *Backups) deletePacks(ctx context.Context, id string, ifPresent bool) error {
	r, err := b.record(id)
	if err != nil {
		return err
	}
	at, err := b.at(ctx, r.Storage, r.Folder, true)
	if err != nil {
		return err
	}
	if err := at.turn.take(ctx); err != nil {
		return fault.New(fault.InUse,
			"a backup is in progress in this path; try again when it has finished")
	}
	defer at.turn.release()
	all, err := at.list(ctx)
	present := slices.ContainsFunc(all, func(e *entry) bool { return e.partOf(id) })
	if err != nil || ifPresent && !present {
		return err
	}
	for _, e := range all {
		if !e.partOf(id) && e.prev != nil && e.prev.partOf(id) {
			return fault.New(fault.InUse, "backup %s builds on this backup; drop it first", e.id)
		}
	}
	if err := b.change(ctx, id, func(r *record) { r.Dropping = true }); err != nil {
		return err
	}
	if r.Continuous {
		if err := b.ship.end(ctx, id); err != nil {
			return err
		}
	}
	defer at.guard.watch()()
	if all, err = at.list(ctx); err != nil { // with the last shipments
		return err
	}
	for _, e := range all { // an unreadable full backup does not name its series
		if e.series == id && e.prev != nil && e.prev.kind == "" {
			e.prev.series = id
		}
	}
	var increments, full, others []*entry
	for _, e := range all {
		switch {
		case e.kind == closing && e.prev == nil && b.isDropped(e.base): // by release 0.4
			increments = append(increments, e)
		case !e.partOf(id):
			others = append(others, e)
		case e.base != "":
			increments = append(increments, e)
		default:
			full = append(full, e)
		}
	}
	for _, list := range [][]*entry{increments, full} {
		if err := at.deleteAll(ctx, namesOf(list)); err != nil {
			return err
		}
	}
	if err := b.dropSaved(ctx, at, r); err != nil {
		return err
	}
	return at.sweep(ctx, others)
}

func (b *Backups) isDropped(id string) bool {
	_, err := b.record(id)
	return fault.Is(err, fault.NotFound)
}

// dropSaved deletes the saved changes of dropped tables if r is the last backup of its lineage.
func (b *Backups) dropSaved(ctx context.Context, at *place, r *record) error {
	all, err := b.records()
	if err != nil || slices.ContainsFunc(all, func(other *record) bool {
		return other.ID != r.ID && other.location() == r.location() && other.lineage() == r.lineage()
	}) {
		return err
	}
	return at.pruneSaved(ctx, r.lineage(), time.Time{})
}

// needsUnknown is the error of a sweep that can't read which files a pack needs.
type needsUnknown struct{ pack string }

func (e *needsUnknown) Error() string {
	return "its shared files stay until a later DROP BACKUP, because " + e.pack + " can't be read " +
		"and may need them"
}

// sweep deletes the files that none of the packs needs. While a pack is unreadable it deletes
// nothing, since the pack may come back from an archive or a copy.
//
// REQUIRES: the guard was watching before the packs were listed.
func (p *place) sweep(ctx context.Context, packs []*entry) error {
	there, err := p.files(ctx)
	if err != nil || len(there) == 0 {
		return err
	}
	saved, err := p.saved(ctx, "")
	if err != nil {
		return err
	}
	names := namesOf(packs)
	for _, s := range saved {
		names = append(names, s.name)
	}
	var mu sync.Mutex
	err = forEach(ctx, names, func(name string) error {
		b, err := p.open(ctx, name)
		if err == nil {
			err = (&chain{place: p, links: []*backup{b}}).eachFile(func(file string) {
				mu.Lock()
				defer mu.Unlock()
				delete(there, file)
				delete(there, file+damagedSuffix)
			})
		}
		if err != nil {
			return &needsUnknown{p.Folder + name}
		}
		return nil
	})
	if err != nil {
		return err
	}
	var unused []string
	for name := range there {
		unused = append(unused, name)
	}
	return forEach(ctx, unused, func(name string) error {
		done, free := p.guard.beginDelete(strings.TrimSuffix(name, damagedSuffix))
		if !free {
			return nil
		}
		defer done()
		return p.Delete(ctx, p.Folder+filesFolder+name)
	})
}

// fileGuard keeps a sweep from deleting a file that a shipment relies on before any stored pack
// lists it. A lock would do that too, but shipments would wait for the whole sweep.
type fileGuard struct {
	mu       sync.Mutex
	users    map[string]int             // backups in progress, by file
	spared   map[string]bool            // files used since the sweep began; nil if none runs
	deleting map[string][]chan struct{} // closed when the deletes have ended
}

// use keeps a file from being deleted until release. The caller waits for the deletes that have
// begun, and then checks whether the file is there.
func (g *fileGuard) use(name string) (waitFor []chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.users == nil {
		g.users = make(map[string]int)
	}
	if g.users[name]++; g.spared != nil {
		g.spared[name] = true
	}
	return g.deleting[name]
}

func (g *fileGuard) release(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.users[name]--; g.users[name] == 0 {
		delete(g.users, name)
	}
}

// watch begins a sweep, of which there is one at a time.
func (g *fileGuard) watch() (stop func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.spared, g.deleting = make(map[string]bool), make(map[string][]chan struct{})
	for name := range g.users {
		g.spared[name] = true
	}
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.spared, g.deleting = nil, nil
	}
}

// beginDelete reports whether a file may be deleted. If so, done must be called afterwards.
func (g *fileGuard) beginDelete(name string) (done func(), free bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.spared[name] {
		return nil, false
	}
	ended := make(chan struct{})
	g.deleting[name] = append(g.deleting[name], ended)
	return func() { close(ended) }, true
}
