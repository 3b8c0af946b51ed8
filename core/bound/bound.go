// Package bound deletes stream rows when their connection closes, for example to show presence. It
// owns no goroutine: who has the session says when it ends.
package bound

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A bound row of a stream vanishes with the session that bound it last, whoever
// changed it since. Which rows are bound is kept twice: in memory, with their
// sessions, and as documents that are stored before the row is, so that a
// start finds and removes the rows of a process that died. A document of a row
// that was not inserted after all does no harm: what it says to delete was
// absent when the document was written.
//
// In a group, another member may reuse the key after the row was deleted or has
// expired. So a binding records the row's AUTHOR, and removes only a row of that author.

// key names a bound row.
type key struct {
	Table ident.TableID `json:"table"`
	User  ident.UserID  `json:"user,omitempty"` // whose row; "" where rows are not per user
	PK    string        `json:"pk"`             // in hex
}

// stored is a bound row as it is stored.
type stored struct {
	key
	// Node has the session; 0 was stored by a release without clusters.
	Node ident.NodeID `json:"node,omitempty"`
	// Author is as in binding. Release 0.2 did not store it.
	Author ident.UserID `json:"author,omitempty"`
}

// OwnerOf returns the owner of the row that a document of catalog.KeptBound describes.
func OwnerOf(doc json.RawMessage) (ident.UserID, error) {
	var row stored
	err := json.Unmarshal(doc, &row)
	return row.User, err
}

// AuthorOf returns the author of the group's row that a document of catalog.KeptBound describes,
// or "" if there is none.
func AuthorOf(doc json.RawMessage) (ident.UserID, error) {
	var row stored
	err := json.Unmarshal(doc, &row)
	return row.Author, err
}

func (k key) name() string {
	return fmt.Sprintf("%d:%s:%s", k.Table, hex.EncodeToString([]byte(k.User)), k.PK)
}

// binding is who bound a row. Once it is being removed, gone is closed when
// that is done.
type binding struct {
	session *Session
	author  ident.UserID // of a group's row when it was bound; "" for none
	gone    chan struct{}
}

// Parts are what Rows work with.
type Parts struct {
	*system.Tables
	Catalog *catalog.Catalog
	Most    int // rows of one session
	// Delete runs a DELETE of one row for its owner, as the server.
	Delete func(ctx context.Context, owner ident.UserID, sql string, params []value.Value) error
	// Select likewise runs a query for one value, which is NULL without a row. It is nil for a single
	// server, where nobody can bind a row during its removal.
	Select func(ctx context.Context, owner ident.UserID, sql string, params []value.Value) (
		value.Value, error)
}

// Rows are the bound rows of all sessions. They are safe for concurrent use.
type Rows struct {
	Parts
	mu   sync.Mutex
	rows map[key]*binding

	failed chan struct{} // has a token when a removal is to be retried
}

// New returns Rows, of which none is bound.
func New(p Parts) *Rows { return &Rows{Parts: p, failed: make(chan struct{}, 1)} }

// Session is the end to which rows are bound.
type Session struct {
	all   *Rows
	bound map[key]struct{} // guarded by all.mu

	memory *memory.Account // guarded by all.mu; see ChargeTo
}

// ChargeTo makes an account pay for the session's bound rows. It must be called before the first
// Bind, and later only with the same account.
func (s *Session) ChargeTo(account *memory.Account) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.memory = account
}

// size estimates the memory of a bound row.
func (k key) size() int64 {
	const overhead = 300
	return int64(overhead + len(k.User) + len(k.PK))
}

// Session returns one without rows. It is not to be copied once it has some.
func (x *Rows) Session() Session { return Session{all: x} }

// give makes b the binding of a row, nil for none. REQUIRES: mu is held.
func (x *Rows) give(k key, b *binding) {
	if old := x.rows[k]; old != nil {
		delete(old.session.bound, k)
		old.session.memory.Shrink(k.size())
	}
	if b == nil {
		delete(x.rows, k)
		return
	}
	if x.rows == nil {
		x.rows = make(map[key]*binding)
	}
	if b.session.bound == nil {
		b.session.bound = make(map[key]struct{})
	}
	x.rows[k] = b
	b.session.bound[k] = struct{}{}
	b.session.memory.Force(k.size())
}

// unbindTimeout bounds the removal of a session's bound rows.
const unbindTimeout = 30 * time.Second

// Bind binds the rows of writes to the session. undo takes that back when they
// are not written.
func (s *Session) Bind(ctx context.Context, writes []writeset.Write) (undo func(), err error) {
	x := s.all
	keys := make([]key, len(writes))
	authors := make(map[key]ident.UserID)
	for i := range writes {
		w := &writes[i]
		if w.Table.Kind != ddl.StreamTable {
			return nil, fault.New(fault.InvalidParameter,
				"%s is not a STREAM table; only rows of STREAM tables can be bound",
				w.Table.FullName())
		}
		keys[i] = key{w.Table.ID, w.User, hex.EncodeToString(w.PK)}
		if authors[keys[i]], err = x.author(w); err != nil {
			return nil, err
		}
	}
	if err := s.checkMemory(keys); err != nil {
		return nil, err
	}
	before := make(map[key]*binding, len(keys))
	undo = func() { x.rebind(keys, s, before) }
	for _, k := range keys {
		if before[k], err = x.take(ctx, k, s, authors[k]); err != nil {
			undo()
			return nil, err
		}
	}
	if err := x.store(ctx, keys, authors); err != nil {
		undo()
		return nil, err
	}
	return undo, nil
}

// checkMemory returns an error if the session's account has no room for the rows that it has not
// bound yet.
func (s *Session) checkMemory(keys []key) error {
	var size int64
	s.all.mu.Lock()
	for _, k := range keys {
		if _, bound := s.bound[k]; !bound {
			size += k.size()
		}
	}
	s.all.mu.Unlock()
	err := s.memory.Grow(size)
	if err == nil {
		s.memory.Shrink(size) // give charges each row
	}
	return err
}

// author returns the AUTHOR of a written row of a group, or "" if it has none.
func (x *Rows) author(w *writeset.Write) (ident.UserID, error) {
	i := w.Table.AuthorColumn()
	if _, ofGroup := w.User.Group(); !ofGroup || i < 0 || len(w.Payload) == 0 {
		return "", nil
	}
	vals := make([]value.Value, len(w.Table.Columns))
	rec := row.Record{Schema: w.Table.Version, Codec: w.Table.Codec, Payload: w.Payload}
	if err := w.Table.Schema().Decode(rec, vals); err != nil || vals[i].IsNull() {
		return "", err
	}
	return ident.UserID(vals[i].Str()), nil
}

// take makes a row the session's and returns whose it was. It waits while the
// row is being removed.
func (x *Rows) take(
	ctx context.Context, k key, s *Session, author ident.UserID,
) (*binding, error) {
	for {
		x.mu.Lock()
		old := x.rows[k]
		if old == nil || old.gone == nil {
			defer x.mu.Unlock()
			if _, mine := s.bound[k]; !mine && len(s.bound) >= x.Most {
				return nil, fault.New(fault.QuotaExceeded,
					"the connection already has the maximum of %d bound rows (live.bound_rows)", len(s.bound))
			}
			x.give(k, &binding{session: s, author: author})
			return old, nil
		}
		x.mu.Unlock()
		select {
		case <-old.gone:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// rebind gives rows that a session took back to whose they were before.
func (x *Rows) rebind(keys []key, s *Session, before map[key]*binding) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, k := range keys {
		now := x.rows[k]
		old, taken := before[k]
		if taken && now != nil && now.session == s && now.gone == nil {
			x.give(k, old)
		}
	}
}

// store stores documents of rows that have none, or an outdated one.
func (x *Rows) store(ctx context.Context, keys []key, authors map[key]ident.UserID) error {
	var writes []writeset.Write
	for _, k := range keys {
		var old stored
		seq, err := x.Get(catalog.KeptBound, k.name(), &old)
		if err != nil {
			return err
		}
		if seq > 0 && old.Node == x.Log.Node() && old.Author == authors[k] {
			continue
		}
		w, err := catalog.KeptBound.Put(k.name(), stored{k, x.Log.Node(), authors[k]}, seq)
		if err != nil {
			return err
		}
		writes = append(writes, w)
	}
	if len(writes) == 0 {
		return nil
	}
	err := x.Write(ctx, writes...)
	if fault.Is(err, fault.DuplicateKey) || fault.Is(err, fault.TransactionConflict) {
		return x.store(ctx, keys, authors) // another session bound one of them meanwhile
	}
	return err
}

// Unbind removes the rows that are bound to the session, one after another. Those that it
// can't remove are left to [Rows.Unbind], or to the next start.
func (s *Session) Unbind(ctx context.Context) (err error) {
	x := s.all
	ctx, cancel := context.WithTimeout(ctx, unbindTimeout)
	defer cancel()
	x.mu.Lock()
	authors := make(map[key]ident.UserID, len(s.bound))
	for k := range s.bound {
		x.rows[k].gone = make(chan struct{})
		authors[k] = x.rows[k].author
	}
	x.mu.Unlock()
	for k, author := range authors {
		err = errors.Join(err, x.remove(ctx, k, author, x.isThisNode))
		x.mu.Lock()
		close(x.rows[k].gone)
		x.give(k, nil)
		x.mu.Unlock()
	}
	if err != nil {
		select {
		case x.failed <- struct{}{}:
		default:
		}
	}
	return err
}

// Recover removes the rows that were bound by sessions of this node that have
// ended. What a session binds meanwhile is its own.
func (x *Rows) Recover(ctx context.Context) error {
	keys, err := x.storedFor(x.isThisNode)
	if err != nil {
		return err
	}
	// One at a time, so that a shard that is down keeps nobody from binding the other rows again.
	for _, k := range keys {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		ended := x.Session()
		x.mu.Lock()
		if x.rows[k.key] == nil { // else it was bound again
			x.give(k.key, &binding{session: &ended, author: k.Author})
		}
		x.mu.Unlock()
		err = cmp.Or(err, ended.Unbind(ctx))
	}
	return err
}

// RemoveAbandoned removes the rows that are bound to the sessions of dead nodes. If such a node was
// only cut off, its clients bind their rows again when they renew them.
func (x *Rows) RemoveAbandoned(ctx context.Context, isDead func(ident.NodeID) bool) error {
	keys, err := x.storedFor(isDead)
	for _, k := range keys {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err = cmp.Or(err, x.remove(ctx, k.key, k.Author, isDead)) // one failure must not keep the others
	}
	return err
}

func (x *Rows) isThisNode(n ident.NodeID) bool { return n == 0 || n == x.Log.Node() }

// storedFor returns the rows that are bound to the sessions of some nodes.
func (x *Rows) storedFor(nodes func(ident.NodeID) bool) (keys []stored, err error) {
	v := x.DB.View()
	defer v.Release()
	err = catalog.KeptBound.Each(x.DB, v, func(decode func(any) error) error {
		var k stored
		err := decode(&k)
		if err == nil && nodes(k.Node) {
			keys = append(keys, k)
		}
		return err
	})
	return keys, err
}

// remove deletes a bound row as its owner would, and its document. It leaves a row that has since
// been bound on a node other than the given ones.
func (x *Rows) remove(
	ctx context.Context, k key, author ident.UserID, nodes func(ident.NodeID) bool,
) error {
	var row stored
	seq, err := x.Get(catalog.KeptBound, k.name(), &row)
	if err != nil || !nodes(cmp.Or(row.Node, x.Log.Node())) {
		return err
	}
	if t, ok := x.Catalog.Snapshot().TableByID(k.Table); ok && t.State == ddl.Ready {
		err := x.deleteRow(ctx, t, k, author, nodes)
		if err != nil && !fault.Is(err, fault.TableNotFound) {
			return err
		}
	}
	if seq == 0 {
		return nil
	}
	err = x.Write(ctx, catalog.KeptBound.Delete(k.name(), seq))
	if fault.Is(err, fault.TransactionConflict) {
		return nil // another node's by now
	}
	return err
}

func (x *Rows) deleteRow(
	ctx context.Context, t *ddl.Table, k key, author ident.UserID, nodes func(ident.NodeID) bool,
) error {
	pk, err := hex.DecodeString(k.PK)
	if err != nil {
		return err
	}
	var where []string
	var params []value.Value
	for _, i := range t.PrimaryKey {
		c := &t.Columns[i]
		var v value.Value
		if v, pk, err = c.Type.CutKey(pk); err != nil {
			return err
		}
		where = append(where, quoteName(c.Name)+" = ?")
		params = append(params, v)
	}
	if _, ofGroup := k.User.Group(); ofGroup && t.AuthorColumn() >= 0 {
		column := quoteName(t.Columns[t.AuthorColumn()].Name)
		if author == "" {
			where = append(where, column+" IS NULL")
		} else {
			where, params = append(where, column+" = ?"), append(params, value.NewText(string(author)))
		}
	}
	owner := k.User
	if owner == "" {
		owner = ident.UserID("system")
	}
	from := fmt.Sprintf("FROM %s.%s WHERE %s", quoteName(string(t.Namespace)),
		quoteName(string(t.Name)), strings.Join(where, " AND "))
	if x.Select == nil {
		return errors.Join(x.Delete(ctx, owner, "DELETE "+from, params), ctx.Err())
	}
	// The client may bind the row on another node while any of these steps waits. That node stores its
	// document before the row, so a version that was read before the check is not from that node.
	for ctx.Err() == nil {
		version, err := x.Select(ctx, owner, "SELECT _seq "+from, params)
		if err != nil || version.IsNull() {
			return err
		}
		if err := x.Log.Barrier(ctx, ident.SystemShard); err != nil {
			return err
		}
		var row stored
		_, err = x.Get(catalog.KeptBound, k.name(), &row)
		if err != nil || !nodes(cmp.Or(row.Node, x.Log.Node())) {
			return err
		}
		err = x.Delete(ctx, owner, "DELETE "+from+" AND _seq = ?", append(params, version))
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func quoteName(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// unbindEvery is how often Unbind tries again.
const unbindEvery = time.Second

// Unbind is Recover for a node of a cluster, which may have to wait for others. It runs at once
// and after each failed removal, until ctx ends.
func (x *Rows) Unbind(ctx context.Context, logger *slog.Logger) {
	for failing := false; ; {
		err := x.Recover(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			logger.Warn("could not remove the rows bound to previous connections; will retry",
				"error", err)
		}
		if failing = err != nil; !failing {
			select {
			case <-x.failed:
			case <-ctx.Done():
			}
		}
		if retry.Sleep(ctx, unbindEvery) != nil {
			return
		}
	}
}
