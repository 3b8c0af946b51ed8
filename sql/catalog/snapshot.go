package catalog

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Snapshot is the set of definitions at one moment. It is immutable.
type Snapshot struct {
	version    uint64
	namespaces map[ident.NamespaceID]*ddl.Namespace
	tables     map[ident.NamespaceID]map[ident.TableName]*ddl.Table // ready ones
	byID       map[ident.TableID]*entry                             // all, also unfinished ones
	links      *linkCache
	paused     bool      // see WritesPaused
	temporary  *Snapshot // see WithTemporary; nil for none

	longestHistory time.Duration

	locks        migrationlock.Set
	locksChanged chan struct{} // shared with earlier snapshots that lock the same tables
}

type entry struct {
	def      *ddl.Table
	schemas  map[ident.SchemaVersion]*row.Schema // of the versions that def lists
	readers  sync.Map                            // of readerKey to *row.Reader
	replaced bool                                // see ddl.Rewrite.Previous
}

// readerKey names a reader of records of one version into rows of another.
type readerKey struct{ from, to ident.SchemaVersion }

func newSnapshot() *Snapshot {
	s := &Snapshot{
		version:    1,
		links:      new(linkCache),
		namespaces: make(map[ident.NamespaceID]*ddl.Namespace),
		tables:     make(map[ident.NamespaceID]map[ident.TableName]*ddl.Table),
		byID:       make(map[ident.TableID]*entry),
	}
	s.addNamespace(&ddl.Namespace{Name: system.Namespace})
	for _, t := range systemTables {
		s.tables[system.Namespace][t.Name] = t
	}
	return s
}

// NewSnapshot returns a Snapshot of the given definitions, for tests and for
// tools that have no store.
func NewSnapshot(namespaces []*ddl.Namespace, tables []*ddl.Table) *Snapshot {
	s := newSnapshot()
	for _, n := range namespaces {
		s.addNamespace(n)
	}
	for _, t := range tables {
		s.addTable(t)
	}
	return s
}

func (s *Snapshot) addNamespace(n *ddl.Namespace) {
	s.namespaces[n.Name] = n
	if names := migrationlock.Tables(n.Options); len(names) > 0 {
		s.locks = append(s.locks,
			migrationlock.Lock{Namespace: n.Name, Tables: names, Since: n.LockedAt})
	}
	s.tables[n.Name] = make(map[ident.TableName]*ddl.Table)
}

func (s *Snapshot) addTable(t *ddl.Table) { s.addEntry(&entry{def: t, schemas: schemasOf(t)}) }

func schemasOf(t *ddl.Table) map[ident.SchemaVersion]*row.Schema {
	schemas := make(map[ident.SchemaVersion]*row.Schema, len(t.Past)+1)
	for _, v := range t.Versions() {
		schemas[v.Number], _ = t.SchemaOf(v.Number)
	}
	return schemas
}

func (s *Snapshot) addEntry(e *entry) {
	t := e.def
	s.byID[t.ID] = e
	if s.paused = s.paused || t.WritesPaused(); t.Rewrite != nil && t.Rewrite.Previous != nil {
		s.addTable(t.Rewrite.Previous)
		s.byID[t.Rewrite.Previous.ID].replaced = true
	}
	if in := s.tables[t.Namespace]; in != nil && t.State == ddl.Ready {
		in[t.Name], s.longestHistory = t, max(s.longestHistory, t.History)
	}
}

// WithUnfinished returns a copy of s in which a table that is being created can be found by its
// name. It returns s if there is no such table.
func (s *Snapshot) WithUnfinished(id ident.TableID) *Snapshot {
	t, ok := s.TableByID(id)
	if !ok || t.State != ddl.Creating || s.tables[t.Namespace] == nil {
		return s
	}
	c := *s
	c.tables = maps.Clone(s.tables)
	c.tables[t.Namespace] = maps.Clone(s.tables[t.Namespace])
	c.tables[t.Namespace][t.Name] = t
	return &c
}

// Version counts the snapshots of a catalogue, from 1.
func (s *Snapshot) Version() uint64 { return s.version }

// WritesPaused reports whether a rewrite has paused the writes to any table.
func (s *Snapshot) WritesPaused() bool { return s.paused }

// MigrationLocks returns the locks of unfinished migrations, which must not be modified.
func (s *Snapshot) MigrationLocks() migrationlock.Set { return s.locks }

// MigrationLocksChanged returns a channel that is closed once the catalogue locks other tables.
func (s *Snapshot) MigrationLocksChanged() <-chan struct{} { return s.locksChanged }

// LongestHistory returns the longest HISTORY of any table, or 0 if none has one.
func (s *Snapshot) LongestHistory() time.Duration { return s.longestHistory }

// Namespace returns a namespace.
func (s *Snapshot) Namespace(ns ident.NamespaceID) (*ddl.Namespace, bool) {
	n, ok := s.namespaces[ns]
	return n, ok
}

// Namespaces returns all namespaces by name, system included.
func (s *Snapshot) Namespaces() []*ddl.Namespace {
	out := make([]*ddl.Namespace, 0, len(s.namespaces))
	for _, ns := range slices.Sorted(maps.Keys(s.namespaces)) {
		out = append(out, s.namespaces[ns])
	}
	return out
}

// Table finds a ready table by its names, in lower case. A missing one is
// TABLE_NOT_FOUND or NAMESPACE_NOT_FOUND with the nearest name that exists.
func (s *Snapshot) Table(ns ident.NamespaceID, name string) (*ddl.Table, error) {
	in, ok := s.tables[ns]
	if !ok && ns == system.Standard {
		if t := InformationTable(name); t != nil {
			return t, nil
		}
		return nil, s.Missing(ns, name)
	}
	if !ok {
		known := slices.Sorted(maps.Keys(s.tables))
		return nil, fault.New(fault.NamespaceNotFound, "namespace %s does not exist%s", ns,
			suggest(string(ns), known, ""))
	}
	if t, ok := in[ident.TableName(name)]; ok {
		return t, nil
	}
	return nil, s.Missing(ns, name)
}

// Missing returns the error that Table gives for a table that does not exist.
// It is also what a caller hears of a table that they may not know of, so the
// table itself is never suggested.
func (s *Snapshot) Missing(ns ident.NamespaceID, name string) error {
	var known []ident.TableName
	for n, t := range s.tables[ns] {
		if string(n) != name && t.Kind != ddl.SharedTable && !t.DBAOnly {
			known = append(known, n)
		}
	}
	slices.Sort(known)
	err := fault.New(fault.TableNotFound, "table %s.%s does not exist%s", ns, name,
		suggest(name, known, string(ns)+"."))
	err.Err = &Absent{ns, ident.TableName(name)}
	return err
}

// Absent is the cause of TABLE_NOT_FOUND.
type Absent struct {
	Namespace ident.NamespaceID
	Table     ident.TableName
}

// Error implements error. The message that it is the cause of says all.
func (a *Absent) Error() string { return "" }

// Tables returns the ready tables of a namespace by name.
func (s *Snapshot) Tables(ns ident.NamespaceID) []*ddl.Table {
	in := s.tables[ns]
	out := make([]*ddl.Table, 0, len(in))
	for _, n := range slices.Sorted(maps.Keys(in)) {
		out = append(out, in[n])
	}
	return out
}

// HasOutdatedCollation reports whether that is true of any column in a namespace.
func (s *Snapshot) HasOutdatedCollation(ns ident.NamespaceID) bool {
	for _, t := range s.tables[ns] {
		for i := range t.Columns {
			if t.Columns[i].Type.HasOutdatedCollation() {
				return true
			}
		}
	}
	return false
}

// All returns every table that has an id of its own, by id, also those that
// are being made or dropped. System tables are not among them.
func (s *Snapshot) All() []*ddl.Table {
	out := make([]*ddl.Table, 0, len(s.byID))
	for _, id := range slices.Sorted(maps.Keys(s.byID)) {
		if e := s.byID[id]; !e.replaced {
			out = append(out, e.def)
		}
	}
	return out
}

// TableByID returns a table whatever its state.
func (s *Snapshot) TableByID(id ident.TableID) (*ddl.Table, bool) {
	if e, ok := s.byID[id]; ok {
		return e.def, true
	}
	return nil, false
}

// Schema returns the physical schema that rows of a version of a table are
// written with.
func (s *Snapshot) Schema(id ident.TableID, v ident.SchemaVersion) (*row.Schema, error) {
	e := s.entryOf(id)
	if e == nil {
		return nil, fault.New(fault.TableNotFound, "table with id %d no longer exists", id)
	}
	schema, ok := e.schemas[v]
	if !ok {
		schema, ok = e.def.SchemaOf(v)
	}
	if !ok {
		return nil, fault.New(fault.Corruption, "table %s has no schema version %d", e.def.FullName(), v)
	}
	return schema, nil
}

// Reader returns what reads records that were written with version v of a
// table as rows of the definition t, which is of this snapshot or an earlier
// one. It is compiled once for each pair of versions. A version newer than t
// is a TRANSACTION_CONFLICT, unless only migrations' locks have come between.
func (s *Snapshot) Reader(t *ddl.Table, v ident.SchemaVersion) (*row.Reader, error) {
	e, key := s.entryOf(t.ID), readerKey{v, t.Version}
	if e != nil {
		if r, ok := e.readers.Load(key); ok {
			return r.(*row.Reader), nil
		}
	}
	stored, err := s.Schema(t.ID, v)
	if err != nil {
		return nil, err
	}
	if v > t.Version && e.def.DefinitionVersion() <= t.Version {
		t = new(*t)
		t.Version = v
	}
	r, err := t.Reader(stored)
	if err == nil {
		e.readers.Store(key, r)
	}
	return r, err
}

// suggest returns "; did you mean x?" for the known name nearest to name, or
// "" when none is near.
func suggest[T ~string](name string, known []T, prefix string) string {
	if best := fault.Nearest(name, known); best != "" {
		return "; did you mean " + prefix + string(best) + "?"
	}
	return ""
}
