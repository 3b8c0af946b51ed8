// Package rowcheck verifies the stored rows of a table against the CHECK constraints and foreign
// keys that are being added to it, and against a new value of OWNERS. Each shard is read by the
// node that leads it. The package only reads; core/statement/schema makes sure that writes obey the
// constraints meanwhile. It starts no goroutines.
package rowcheck

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// rowsPerView bounds the records that are read through one view of the store, because an open
// view keeps overwritten data and replaced segments from being removed.
const rowsPerView = 4096

// Evaluator evaluates CHECK constraints. sql/engine.Engine implements it.
type Evaluator interface {
	// Violates returns the first constraint of t that is false for a row, or nil. If a
	// constraint can't be evaluated for the row, it returns that constraint and the error.
	Violates(ctx context.Context, t *ddl.Table, vals []value.Value) (*ddl.Check, error)
}

// Dependencies are what a Verifier needs.
type Dependencies struct {
	*system.Tables
	Catalog *catalog.Catalog
	Nodes   *remote.Nodes
	Cold    table.Cold // nil if there are no cold rows
	Checks  Evaluator
	// IsDropped reports whether a user, or a group of one of this node's shards, was dropped.
	IsDropped func(ident.UserID) (bool, error)
}

// Violation is a row that does not satisfy a constraint.
type Violation struct {
	Owner ident.UserID `json:"owner"` // "" in a table that has no owners
	Key   string       `json:"key"`   // as in "id = 7"
	Check string       `json:"check"`
	Expr  string       `json:"expr"`
	// Failure is the error of a condition that could not be evaluated, and "" if it was false.
	Failure string `json:"failure,omitempty"`
	// ForeignKey is set instead of Check if the row has no parent.
	ForeignKey string `json:"foreign_key,omitempty"`
}

// tableVersion identifies the definition whose new constraints are verified.
type tableVersion struct {
	Table   ident.TableID       `json:"table"`
	Version ident.SchemaVersion `json:"version"`
}

// Verifier verifies tables. It is safe for concurrent use.
type Verifier struct {
	Dependencies
	onLeaders     *remote.Func[tableVersion, Violation]
	ownerSearches *remote.Func[ownerSearch, struct{}]
}

// New returns a Verifier, which also serves the other nodes.
func New(d Dependencies) *Verifier {
	v := &Verifier{Dependencies: d}
	v.onLeaders = remote.New(d.Nodes, "verify checks", v.verifyShard)
	v.ownerSearches = remote.New(d.Nodes, "search owners", v.searchOwners)
	return v
}

var errFound = errors.New("rowcheck: a violation was found")

// Verify returns a row that violates one of t's unverified constraints, or nil if none does.
//
// REQUIRES: all shards of t are fenced at its version.
func (v *Verifier) Verify(ctx context.Context, t *ddl.Table) (*Violation, error) {
	var found *Violation
	err := v.onLeaders.Each(ctx, t.ShardsIn(v.DB.Layout()), tableVersion{t.ID, t.Version},
		func(_ ident.ShardID, violation Violation) error {
			found = &violation
			return errFound // stops the other shards
		})
	if found != nil {
		return found, nil
	}
	return nil, err
}

// verifyShard emits the first violation in a shard that this node leads.
func (v *Verifier) verifyShard(
	ctx context.Context, shard ident.ShardID, of tableVersion, emit func(Violation) error,
) error {
	// A new leader may not have applied the last writes before the fence yet.
	if err := v.Log.Barrier(ctx, shard); err != nil {
		return err
	}
	cat := v.Catalog.Snapshot()
	t, ok := cat.TableByID(of.Table)
	var part store.Partition
	if ok {
		part, ok = v.DB.Partition(t.Partition(shard))
	}
	if !ok || t.Version != of.Version {
		return fault.New(fault.TransactionConflict,
			"the table changed while its rows were being verified; run the statement again")
	}
	s := &shardScan{checks: v.Checks, cat: cat, def: t, unverified: *t,
		rows: table.Table{Part: part, Cold: v.Cold}, vals: make([]value.Value, len(t.Columns))}
	s.unverified.Checks = slices.DeleteFunc(slices.Clone(t.Checks), func(c ddl.Check) bool {
		return !c.Unverified
	})
	s.db, s.links = v.DB, UnverifiedLinks(cat, t)
	for i, c := range t.Columns {
		if s.unverified.CheckOn(c.ID) != nil || inLinks(s.links, i) {
			s.columns = append(s.columns, c.ID)
		}
	}
	if len(s.columns) == 0 { // the keys were added with foreign_key_checks = 0
		return nil
	}
	for _, l := range s.links {
		if l.Parent != nil && l.Parent.Kind != t.Kind { // SHARED tables are on every node
			if err := v.Log.Barrier(ctx, l.Parent.ShardIn(v.DB.Layout(), "")); err != nil {
				return err
			}
		}
	}
	if t.TTL > 0 {
		s.expired = v.Guard.ExpiredBelow(v.Clock.Time(), t.TTL)
	}
	for s.next, s.end = row.RowSpace(); s.next != nil && s.found == nil; {
		if err := ctx.Err(); err != nil {
			return fault.From(err)
		}
		view := v.DB.View()
		err := s.step(ctx, view)
		view.Release()
		if err != nil {
			return err
		}
	}
	if s.found != nil {
		return emit(*s.found)
	}
	return nil
}

// shardScan reads the rows of one shard in key order.
type shardScan struct {
	db         *store.DB
	links      []*ddl.Link // the foreign keys to verify
	checks     Evaluator
	cat        *catalog.Snapshot
	def        *ddl.Table
	unverified ddl.Table // def with only the constraints to verify
	rows       table.Table
	columns    []ident.ColumnID // that those constraints read
	expired    clock.Seq        // rows of a stream below it have expired

	next, end []byte // the keys that remain; next is nil at the end
	reader    *row.Reader
	vals      []value.Value
	found     *Violation
}

// step verifies the next rows and advances s.next.
func (s *shardScan) step(ctx context.Context, view *store.View) error {
	owners, err := s.nextKeys(view)
	if err != nil {
		return err
	}
	for _, o := range owners {
		rows := s.rows.RowsByKey(ctx, view, o.owner, o.keys, table.Need{Columns: s.columns})
		for err == nil && s.found == nil && rows.Next() {
			err = s.verifyRow(ctx, view, o.owner, rows.PK(), rows.Record())
		}
		if closing := rows.Close(); err == nil {
			err = closing
		}
		if err != nil || s.found != nil {
			break
		}
	}
	return err
}

// ownerKeys holds primary keys of one owner, whose cold rows are fetched together.
type ownerKeys struct {
	owner ident.UserID
	keys  [][]byte
}

// nextKeys returns the keys of the next rows that are neither deleted nor expired.
func (s *shardScan) nextKeys(view *store.View) (owners []ownerKeys, err error) {
	it := view.Scan(s.rows.Part, store.Range{Lo: s.next, Hi: s.end})
	defer it.Close()
	s.next = nil
	for n := 0; it.Next(); n++ {
		if n == rowsPerView {
			s.next = bytes.Clone(it.Key())
			break
		}
		rec, err := row.ParseRecord(it.Value())
		if err != nil {
			return nil, err
		}
		if rec.Deleted || rec.Seq < s.expired {
			continue
		}
		owner, pk, err := row.SplitKey(it.Key())
		if err != nil {
			return nil, err
		}
		if len(owners) == 0 || owners[len(owners)-1].owner != owner {
			owners = append(owners, ownerKeys{owner: owner})
		}
		last := &owners[len(owners)-1]
		last.keys = append(last.keys, bytes.Clone(pk))
	}
	return owners, it.Err()
}

func (s *shardScan) verifyRow(
	ctx context.Context, view *store.View, owner ident.UserID, pk []byte, rec row.Record,
) (err error) {
	if s.reader == nil || !s.reader.Reads(rec) {
		if s.reader, err = s.cat.Reader(s.def, rec.Schema); err != nil {
			return err
		}
	}
	if err := s.reader.Read(rec, s.vals); err != nil {
		return err
	}
	if l, err := MissingParent(s.db, view, s.links, owner, s.vals); err != nil {
		return err
	} else if l != nil {
		s.found = &Violation{Owner: owner, Key: s.def.KeyText(pk), ForeignKey: l.Key.Name}
		return nil
	}
	c, err := s.checks.Violates(ctx, &s.unverified, s.vals)
	if c == nil || ctx.Err() != nil {
		return errors.Join(err, ctx.Err())
	}
	s.found = &Violation{Owner: owner, Key: s.def.KeyText(pk), Check: c.Name, Expr: c.Expr}
	if err != nil {
		s.found.Failure = fault.From(err).Message
	}
	return nil
}
