package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// The packs of a folder form a forest. A full backup is a root, and every other pack leads from the
// state that its base ends with to a state of its own. A merge has the id of the last shipment in
// it, so the next shipment builds on either, and merging never holds up shipping.
//
// A folder may have thousands of packs, so the name of an increment has all that is needed to put
// it into the forest. Only packs with short names are opened: full backups, which are few, and
// those of release 0.2.

// entry is a pack in the listing of a folder.
type entry struct {
	name             string // in the folder
	id, base, series string
	kind             Kind // "" if the pack has a short name and is unreadable
	at               time.Time
	info             object.Info

	header *header // nil unless the pack had to be opened
	err    error   // why that failed

	prev  *entry // the pack that it builds on; nil for a root, or if that is missing
	first *entry // the end of the prev links: the root, or the first pack after a missing one
	gap   *entry // the oldest pack of its chain that is unreadable or lacks its base; nil for none
}

// header is what opening a pack adds to its name.
type header struct {
	About
	sealed bool
}

const nameTime = "20060102T150405.000Z"

// packName returns the name of a backup's pack in its folder.
func packName(a *About) string {
	if a.Kind == Full {
		return a.ID + packSuffix
	}
	parts := []string{a.ID, string(a.Kind), a.At.UTC().Format(nameTime), a.Base}
	if a.Series != "" {
		parts = append(parts, a.Series)
	}
	return strings.Join(parts, "-") + packSuffix
}

// entryOf returns the entry of a pack that was just written.
func entryOf(a *About) *entry {
	return &entry{name: packName(a), id: a.ID, base: a.Base, series: a.Series, kind: a.Kind, at: a.At}
}

// parseName returns the entry for a name, or nil if it is not the name of a pack.
func parseName(name string) *entry {
	stem, ok := strings.CutSuffix(name, packSuffix)
	parts := strings.Split(stem, "-")
	began, isID := idTime(parts[0])
	if !ok || !isID || strings.Contains(stem, "/") {
		return nil
	}
	e := &entry{name: name, id: parts[0], at: began}
	if len(parts) == 1 {
		return e
	}
	if len(parts) != 4 && len(parts) != 5 {
		return nil
	}
	at, err := time.Parse(nameTime, parts[2])
	e.kind, e.at, e.base = Kind(parts[1]), at, parts[3]
	if len(parts) == 5 {
		e.series = parts[4]
	}
	if err != nil || e.kind != Incremental && e.kind != Log && e.kind != closing {
		return nil
	}
	return e
}

// idPrefix begins every id until the year 3084. Listing by it leaves out the shared files.
const idPrefix = "0"

// idTime returns the time in the first ten characters of a ULID.
func idTime(id string) (at time.Time, ok bool) {
	const digits = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	if len(id) != 26 || strings.Trim(id, digits) != "" {
		return at, false
	}
	ms := int64(0)
	for i := range 10 {
		ms = ms<<5 | int64(strings.IndexByte(digits, id[i]))
	}
	return time.UnixMilli(ms).UTC(), true
}

// list returns the packs of a place, oldest first and linked. An unreadable pack is no error here,
// so that it gets in the way of only those backups that need it.
func (p *place) list(ctx context.Context) ([]*entry, error) {
	all, err := p.names(ctx)
	if err != nil {
		return nil, err
	}
	return all, p.link(ctx, all)
}

// names returns the packs of a place as far as their names describe them.
func (p *place) names(ctx context.Context) (all []*entry, err error) {
	for info, err := range p.List(ctx, p.Folder+idPrefix) {
		if err != nil {
			return nil, err
		}
		if e := parseName(info.Path[len(p.Folder):]); e != nil {
			e.info, all = info, append(all, e)
		}
	}
	return all, nil
}

// link sorts entries by age and connects them to their bases.
func (p *place) link(ctx context.Context, all []*entry) error {
	ids := make(map[string]bool, len(all))
	for _, e := range all {
		ids[e.id] = true
	}
	// An increment has the scope of its base, so it is opened only if that is missing.
	heads := slices.DeleteFunc(slices.Clone(all), func(e *entry) bool { return ids[e.base] })
	if err := p.readHeaders(ctx, heads); err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b *entry) int { // a merge comes before its last shipment
		return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.id, b.id), cmp.Compare(a.kind, b.kind))
	})
	byID := make(map[string]*entry, len(all))
	for _, e := range all {
		e.first = e
		if e.prev = byID[e.base]; e.prev != nil {
			e.first, e.gap = e.prev.first, e.prev.gap
		}
		if e.gap == nil && (e.err != nil || e.prev == nil && e.kind != Full) {
			e.gap = e
		}
		if other := byID[e.id]; other == nil || other.gap != nil && e.gap == nil {
			byID[e.id] = e
		}
	}
	return nil
}

// readHeaders opens the packs that were not opened before in this size and with this time.
func (p *place) readHeaders(ctx context.Context, list []*entry) error {
	var known map[string]*entry
	if cached := p.headers.Load(); cached != nil {
		known = *cached
	}
	err := forEach(ctx, list, func(e *entry) error {
		if old := known[e.name]; old != nil && old.info.Size == e.info.Size &&
			old.info.Modified.Equal(e.info.Modified) {
			e.header = old.header
		} else if b, err := p.openEntry(ctx, e); err == nil {
			e.header = &header{b.About, b.seal != nil}
		} else {
			e.err = err
			return nil
		}
		e.kind, e.base, e.series, e.at = e.header.Kind, e.header.Base, e.header.Series, e.header.At
		return nil
	})
	next := make(map[string]*entry, len(list))
	for _, e := range list {
		if e.header != nil {
			next[e.name] = &entry{info: e.info, header: e.header}
		}
	}
	p.headers.Store(&next)
	return err
}

// openEntry opens a listed pack.
func (p *place) openEntry(ctx context.Context, e *entry) (*backup, error) {
	b, err := p.open(ctx, e.name)
	switch {
	case fault.Is(err, fault.NotFound):
		return nil, errVanished(p.Folder + e.name)
	case err == nil && (b.ID != e.id || e.kind != "" && packName(&b.About) != e.name &&
		e.name != e.id+packSuffix):
		return nil, b.damaged("its content belongs to another backup")
	}
	return b, err
}

// described returns the header of the pack's chain, which has its scope and database, or nil if
// the first pack of the chain is unreadable.
func (e *entry) described() *header { return cmp.Or(e.header, e.first.header) }

// partOf reports whether the pack belongs to the backup with an id.
func (e *entry) partOf(id string) bool {
	if e.kind == closing {
		return e.base == id
	}
	return cmp.Or(e.series, e.id) == id
}

// path returns the packs from the first of the chain to e.
func (e *entry) path() (list []*entry) {
	for ; e != nil; e = e.prev {
		list = append(list, e)
	}
	slices.Reverse(list)
	return list
}

// gapError describes what breaks the chain of a pack.
func (p *place) gapError(e *entry) error {
	g := e.gap
	switch {
	case g.err == nil:
		return fault.New(fault.Corruption, "the backup file %s%s*%s is missing, and %s builds on it",
			p.Folder, g.base, packSuffix, g.name)
	case errors.Is(g.err, errKey) && g.prev != nil && g.prev.header != nil && g.prev.header.sealed:
		return damagedObject(p.Folder+g.name,
			"it can't be decrypted with the key of its base backup")
	}
	return g.err
}

func namesOf(list []*entry) []string {
	names := make([]string, len(list))
	for i, e := range list {
		names[i] = e.name
	}
	return names
}
