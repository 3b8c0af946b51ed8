// Package catalog keeps the definitions of namespaces, tables and users in
// system partitions, and a cache of the first two that every statement reads.
//
// It never writes: a change of a definition is a writeset.Write for the commit
// path, and Refresh reads the outcome back. Package store is all it knows of
// storage.
package catalog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// FirstTableID is the id of the first table that is not a system table.
const FirstTableID ident.TableID = 100

// Kept is a system table whose rows are stored: a key and a JSON document.
// Its definition is fixed; what SELECT shows is made from it.
//
// Rows are in the system group, which all nodes have, or in a shard of users, with what
// they are about; see On and Of.
type Kept struct {
	def    *ddl.Table
	schema *row.Schema
	shard  ident.ShardID // whose rows are read
	owner  ident.UserID  // of the rows that are read and written
}

// allKept is filled by newKept while the package is initialized.
var allKept []*Kept

// The stored system tables. Each needs a descriptor in core/internal/storedstate.
var (
	KeptNamespaces = newKept(1, system.Namespaces)
	KeptTables     = newKept(2, system.Tables)
	KeptUsers      = newKept(3, system.Users)
	keptCounters   = newKept(4, "counters")
	KeptAudit      = newKept(5, system.AuditLog)
	// KeptBound has the rows that vanish with a connection.
	KeptBound    = newKept(6, "bound_rows")
	KeptStorages = newKept(7, system.Storages)
	KeptJobs     = newKept(8, system.Jobs)
	// KeptSecrets has what the nodes of a cluster share, encrypted.
	KeptSecrets = newKept(9, "secrets")
	KeptNodes   = newKept(10, system.Nodes)
	KeptShards  = newKept(11, system.Shards)
	// 12 is taken: older releases had a table of that number.

	// Of a group: KeptGroups has what there is to know of it, and KeptMembers its members. Of
	// a user: KeptJoined has the groups that may have them as a member. See core/group.
	KeptGroups  = newKept(13, system.Groups)
	KeptMembers = newKept(14, system.GroupMembers)
	KeptJoined  = newKept(15, "joined_groups")

	// Of an owner: KeptContents has the contents of files, by their sums, and KeptUploads what is
	// to be one or is none any more. See core/files.
	KeptContents = newKept(16, "file_contents")
	KeptUploads  = newKept(17, "file_uploads")
	KeptExports  = newKept(18, system.Exports)
	KeptBackups  = newKept(20, system.Backups)

	// KeptFlows has the definitions of flows. In the shard of what they listen to KeptCursors says how
	// far they have come, KeptOpenRuns has the runs that have not ended, and KeptRuns those that have.
	KeptFlows    = newKept(21, system.Flows)
	KeptCursors  = newKept(22, "flow_cursors")
	KeptOpenRuns = newKept(23, "flow_open_runs")
	KeptRuns     = newKept(24, system.FlowRuns)

	// KeptProcedures has the definitions of procedures, with their grants.
	KeptProcedures = newKept(40, "procedures")
	// KeptCalls orders the calls for one owner, in each shard of users; see commit.OrderCalls.
	KeptCalls = newKept(41, "procedure_calls")
	// KeptWebhooks has the definitions of incoming webhooks.
	KeptWebhooks = newKept(85, "webhooks")
	// KeptModels has the definitions of named models.
	KeptModels = newKept(93, "models")
	// KeptModelBudgets has an owner's recent calls of models, in the owner's shard.
	KeptModelBudgets = newKept(90, "model_budgets")
	// KeptModelUsage has an owner's tokens by day and model, in the owner's shard.
	KeptModelUsage = newKept(91, system.ModelUsage)

	// KeptLabels has where the labels of changes were used, with each owner; see package labels.
	KeptLabels = newKept(96, "labels")

	// KeptEmbeddingCursors has how far the columns with EMBED are filled, in each shard of users.
	KeptEmbeddingCursors = newKept(94, "embedding_cursors")

	// KeptSchedules has what people have changed of the server's own schedule.
	KeptSchedules = newKept(27, system.Schedules)

	// KeptActions has what befell storages and nodes, and KeptConditions what is so with them now.
	// See core/action.
	KeptActions    = newKept(28, system.Actions)
	KeptConditions = newKept(29, "conditions")

	// KeptTopics has the definitions of topics. The shard of a partition has the others: see
	// docs/format/topics.md.
	KeptTopics        = newKept(31, system.Topics)
	KeptTopicEnds     = newKept(32, "topic_partitions")
	KeptTopicMessages = newKept(33, "topic_messages")
	KeptTopicGroups   = newKept(34, system.TopicOffsets)
	KeptTopicLetters  = newKept(35, system.TopicLetters)

	// KeptCheckpoints has the progress of an UPDATE or DELETE for all owners, in each shard of
	// users; see docs/format/owners.md.
	KeptCheckpoints = newKept(53, "job_checkpoints")

	// KeptErasures has who was erased, by a keyed hash of their ids. See core/erasure.
	KeptErasures = newKept(19, system.Erasures)
)

func newKept(id ident.TableID, name system.Table) *Kept {
	def := &ddl.Table{
		ID: id, Namespace: system.Namespace, Name: ident.TableName(name), Kind: ddl.SystemTable,
		State: ddl.Ready, Version: 1, Codec: serde.Row, PrimaryKey: []int{0},
		Columns: []ddl.Column{
			{ID: 1, Name: "key", Type: ddl.Type{Kind: value.Text}, NotNull: true},
			{ID: 2, Name: "doc", Type: ddl.Type{Kind: value.JSON}, NotNull: true},
		},
	}
	k := &Kept{def: def, schema: def.Schema()}
	allKept = append(allKept, k)
	return k
}

// AllKept returns the stored system tables, whose partitions must exist before
// a catalogue is opened.
func AllKept() []*Kept { return slices.Clone(allKept) }

// KeptByName returns the stored system table of a name, nil for none.
func KeptByName(name ident.TableName) *Kept {
	return keptWhere(func(t *ddl.Table) bool { return t.Name == name })
}

// KeptByID returns the stored system table of an id, nil for none.
func KeptByID(id ident.TableID) *Kept {
	return keptWhere(func(t *ddl.Table) bool { return t.ID == id })
}

func keptWhere(is func(*ddl.Table) bool) *Kept {
	for _, k := range allKept {
		if is(k.def) {
			return k
		}
	}
	return nil
}

// On returns the table as a shard has it; one of users has no rows before the first is
// written. The variables are as the system group has them.
func (k *Kept) On(s ident.ShardID) *Kept {
	if s == k.shard {
		return k
	}
	other := *k
	other.shard = s
	return &other
}

// Of returns the rows of an owner, which stand together on the owner's shard. Without it
// rows belong to the shard as a whole.
func (k *Kept) Of(owner ident.UserID) *Kept {
	other := *k
	other.owner = owner
	return &other
}

// Table returns the definition under which k's rows are written.
func (k *Kept) Table() *ddl.Table { return k.def }

func (k *Kept) key(name string) []byte { return value.AppendKey(nil, value.NewText(name)) }

// part returns the partition with k's rows; ok is false when the shard has none yet.
func (k *Kept) part(v *store.View) (t table.Table, ok bool, err error) {
	name := k.def.Partition(k.shard)
	p, ok := v.Partition(name)
	if !ok && k.shard == ident.SystemShard {
		err = fault.New(fault.Corruption,
			"system partition %s is missing; restore the data directory from a backup", name)
	}
	return table.Table{Part: p}, ok, err
}

// peek returns the live record of the document called name.
func (k *Kept) peek(v *store.View, name string) (
	rec row.Record, found bool, err error,
) {
	t, ok, err := k.part(v)
	if err != nil || !ok {
		return rec, false, err
	}
	rec, found, err = t.Peek(v, k.owner, k.key(name))
	return rec, found && !rec.Deleted, err
}

// Get reads the document called name into doc. seq is that of the stored row,
// 0 when there is none.
func (k *Kept) Get(_ *store.DB, v *store.View, name string, doc any) (seq clock.Seq, err error) {
	rec, found, err := k.peek(v, name)
	if err != nil || !found {
		return 0, err
	}
	return rec.Seq, k.decode(rec, doc)
}

// Seq returns the seq of the document called name, 0 when there is none. It
// costs less than Get, for those who keep what they have read.
func (k *Kept) Seq(_ *store.DB, v *store.View, name string) (clock.Seq, error) {
	rec, found, err := k.peek(v, name)
	if err != nil || !found {
		return 0, err
	}
	return rec.Seq, nil
}

// Decode reads the document of a stored row.
func (k *Kept) Decode(rec row.Record, doc any) error { return k.decode(rec, doc) }

func (k *Kept) decode(rec row.Record, doc any) error {
	var vals [2]value.Value
	if err := k.schema.Decode(rec, vals[:]); err != nil {
		return fault.Wrap(fault.Corruption, err, "read system table %s", k.def.Name)
	}
	if err := json.Unmarshal([]byte(vals[1].Str()), doc); err != nil {
		return fault.Wrap(fault.Corruption, err, "read %s in system table %s", vals[0].Str(), k.def.Name)
	}
	return nil
}

// Each calls f with every stored document in the order of keys, until f
// returns an error.
func (k *Kept) Each(_ *store.DB, v *store.View, f func(decode func(doc any) error) error) error {
	return k.walk(v, table.Span{}, f)
}

// Document is a stored document.
type Document struct {
	Name string
	Seq  clock.Seq // of its row
	Text json.RawMessage
}

// Documents returns the documents that keep accepts, nil for all, which are few enough to be held
// at once.
func (k *Kept) Documents(_ *store.DB, v *store.View, keep func(*Document) (bool, error)) (
	all []Document, err error,
) {
	t, ok, err := k.part(v)
	if err != nil || !ok {
		return nil, err
	}
	rows := t.Headers(v, k.owner, table.Span{})
	defer rows.Close()
	for rows.Next() {
		rec := rows.Record()
		if rec.Deleted {
			continue
		}
		var vals [2]value.Value
		if err := k.schema.Decode(rec, vals[:]); err != nil {
			return nil, fault.Wrap(fault.Corruption, err, "read system table %s", k.def.Name)
		}
		d := Document{vals[0].Str(), rec.Seq, json.RawMessage(vals[1].Str())}
		ok := true
		if keep != nil {
			if ok, err = keep(&d); err != nil {
				return nil, err
			}
		}
		if ok {
			all = append(all, d)
		}
	}
	return all, rows.Err()
}

// EachOwner calls f with the documents of all owners, one owner after another, until f returns an
// error. Those of the shard as a whole come first, with owner "".
func (k *Kept) EachOwner(
	_ *store.DB, v *store.View, f func(owner ident.UserID, decode func(doc any) error) error,
) error {
	return k.eachOwner(v, func(owner ident.UserID, rec row.Record) error {
		return f(owner, func(doc any) error { return k.decode(rec, doc) })
	})
}

// EachNamed is EachOwner with the names of documents, and the seqs of their rows.
func (k *Kept) EachNamed(_ *store.DB, v *store.View, f func(
	owner ident.UserID, name string, seq clock.Seq, decode func(doc any) error) error,
) error {
	return k.eachOwner(v, func(owner ident.UserID, rec row.Record) error {
		var vals [2]value.Value
		if err := k.schema.Decode(rec, vals[:]); err != nil {
			return fault.Wrap(fault.Corruption, err, "read system table %s", k.def.Name)
		}
		return f(owner, vals[0].Str(), rec.Seq, func(doc any) error { return k.decode(rec, doc) })
	})
}

func (k *Kept) eachOwner(
	v *store.View, f func(owner ident.UserID, rec row.Record) error,
) error {
	t, ok, err := k.part(v)
	if err != nil || !ok {
		return err
	}
	lo, hi := row.RowSpace()
	it := v.Scan(t.Part, store.Range{Lo: lo, Hi: hi})
	defer it.Close()
	for it.Next() {
		owner, _, err := row.SplitKey(it.Key())
		if err != nil {
			return err
		}
		rec, err := row.ParseRecord(it.Value())
		if err != nil {
			return err
		}
		if rec.Deleted {
			continue
		}
		if err := f(owner, rec); err != nil {
			return err
		}
	}
	return it.Err()
}

// Newest calls f with the documents whose names are less than below, all for "", backward
// in the order of names, until f returns an error.
func (k *Kept) Newest(
	_ *store.DB, v *store.View, below string, f func(decode func(doc any) error) error,
) error {
	span := table.Span{Reverse: true}
	if below != "" {
		span.Hi = k.key(below)
	}
	return k.walk(v, span, f)
}

// Between calls f with the documents whose names are from lo to below hi, in the order of names or
// backward, until f returns an error.
func (k *Kept) Between(_ *store.DB, v *store.View, lo, hi string, backward bool,
	f func(name string, seq clock.Seq, decode func(doc any) error) error,
) error {
	t, ok, err := k.part(v)
	if err != nil || !ok {
		return err
	}
	rows := t.Headers(v, k.owner, table.Span{Lo: k.key(lo), Hi: k.key(hi), Reverse: backward})
	defer rows.Close()
	for rows.Next() {
		rec := rows.Record()
		if rec.Deleted {
			continue
		}
		var vals [2]value.Value
		if err := k.schema.Decode(rec, vals[:]); err != nil {
			return fault.Wrap(fault.Corruption, err, "read system table %s", k.def.Name)
		}
		err := f(vals[0].Str(), rec.Seq, func(doc any) error { return k.decode(rec, doc) })
		if err != nil {
			return err
		}
	}
	return rows.Err()
}

func (k *Kept) walk(
	v *store.View, span table.Span, f func(decode func(doc any) error) error,
) error {
	t, ok, err := k.part(v)
	if err != nil || !ok {
		return err
	}
	rows := t.Headers(v, k.owner, span)
	defer rows.Close()
	for rows.Next() {
		rec := rows.Record()
		if rec.Deleted {
			continue
		}
		if err := f(func(doc any) error { return k.decode(rec, doc) }); err != nil {
			return err
		}
	}
	return rows.Err()
}

// Below returns the writes that remove the first limit documents whose names
// are less than name.
func (k *Kept) Below(_ *store.DB, v *store.View, name string, limit int) (
	writes []writeset.Write, err error,
) {
	t, ok, err := k.part(v)
	if err != nil || !ok {
		return nil, err
	}
	rows := t.Headers(v, k.owner, table.Span{Hi: k.key(name)})
	defer rows.Close()
	for len(writes) < limit && rows.Next() {
		rec := rows.Record()
		if rec.Deleted {
			continue
		}
		var vals [2]value.Value
		if err := k.schema.Decode(rec, vals[:]); err != nil {
			return nil, fault.Wrap(fault.Corruption, err, "read system table %s", k.def.Name)
		}
		writes = append(writes, k.Delete(vals[0].Str(), rec.Seq))
	}
	return writes, rows.Err()
}

// Put returns the write that stores doc under name, on the condition that the
// stored row still has the seq that Get returned (0: is still missing).
func (k *Kept) Put(name string, doc any, seq clock.Seq) (writeset.Write, error) {
	text, err := json.Marshal(doc)
	if err != nil {
		return writeset.Write{}, fmt.Errorf("encode %s for system table %s: %w", name, k.def.Name, err)
	}
	vals := []value.Value{value.NewText(name), value.NewString(value.JSON, string(text))}
	payload, err := k.schema.Encode(vals)
	if err != nil {
		return writeset.Write{}, err
	}
	op := row.Update
	if seq == 0 {
		op = row.Insert
	}
	return writeset.Write{
		Table: k.def, User: k.owner, Op: op, PK: k.key(name), Payload: payload, Expect: seq,
	}, nil
}

// Delete returns the write that removes the document called name.
func (k *Kept) Delete(name string, seq clock.Seq) writeset.Write {
	return writeset.Write{
		Table: k.def, User: k.owner, Op: row.Delete, PK: k.key(name), Expect: seq,
	}
}

// TableKey returns the key of a table's document.
func TableKey(ns ident.NamespaceID, t ident.TableName) string {
	return string(ns) + "." + string(t)
}

const nextTable = "next_table_id"

// NextTableID returns a table id that was never used, and the write that takes
// it.
func NextTableID(db *store.DB, v *store.View) (ident.TableID, writeset.Write, error) {
	next := FirstTableID
	seq, err := keptCounters.Get(db, v, nextTable, &next)
	if err != nil {
		return 0, writeset.Write{}, err
	}
	w, err := keptCounters.Put(nextTable, next+1, seq)
	return next, w, err
}

// Catalog is the cache of definitions. It is safe for concurrent use.
type Catalog struct {
	db      *store.DB
	current atomic.Pointer[Snapshot]
	mu      sync.Mutex  // one Refresh at a time
	decoded *tableCache // guarded by mu
}

// Open reads the definitions from db, whose system partitions exist.
func Open(db *store.DB) (*Catalog, error) {
	c := &Catalog{db: db, decoded: &tableCache{}}
	return c, c.Refresh()
}

// Snapshot returns the present definitions.
func (c *Catalog) Snapshot() *Snapshot { return c.current.Load() }

// Refresh reads the definitions again and publishes them.
func (c *Catalog) Refresh() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.db.View()
	defer v.Release()
	next := newSnapshot()
	old := c.current.Load()
	if old != nil {
		next.version = old.version + 1
	}
	err := KeptNamespaces.Each(c.db, v, func(decode func(any) error) error {
		n := new(ddl.Namespace)
		if err := decode(n); err != nil {
			return err
		}
		next.addNamespace(n)
		return nil
	})
	if err != nil {
		return err
	}
	if err := c.decoded.addTables(v, next); err != nil {
		return err
	}
	if old != nil && slices.EqualFunc(old.locks, next.locks, migrationlock.Lock.SameTables) {
		next.locksChanged = old.locksChanged
	} else if next.locksChanged = make(chan struct{}); old != nil {
		defer close(old.locksChanged)
	}
	c.current.Store(next)
	return nil
}

// tableCache has the tables of the last Refresh, by the seqs of their rows.
type tableCache struct {
	tables map[clock.Seq]*decodedTable
}

// decodedTable is a stored definition, which is decoded only once.
type decodedTable struct {
	payload []byte
	def     ddl.Table
	schemas map[ident.SchemaVersion]*row.Schema
}

// addTables adds the stored tables to a snapshot. Each gets a new address, so that no cached plan
// outlives a change of another table, such as a new foreign key.
func (c *tableCache) addTables(v *store.View, next *Snapshot) error {
	decoded := make(map[clock.Seq]*decodedTable, len(c.tables)+1)
	err := KeptTables.eachOwner(v, func(_ ident.UserID, rec row.Record) error {
		d := c.tables[rec.Seq]
		if d == nil || !bytes.Equal(d.payload, rec.Payload) {
			d = &decodedTable{payload: bytes.Clone(rec.Payload)}
			if err := KeptTables.decode(rec, &d.def); err != nil {
				return err
			}
			d.schemas = schemasOf(&d.def)
		}
		decoded[rec.Seq] = d
		next.addEntry(&entry{def: new(d.def), schemas: d.schemas})
		return nil
	})
	c.tables = decoded
	return err
}
