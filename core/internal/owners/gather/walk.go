package gather

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/row"
)

const (
	ownersPerCall = 500     // bounds the list of owners in a request
	maxCacheBytes = 1 << 20 // of pages, for each table of a statement
)

// walk is one scan over the owners of a source. It visits those in the view first, so that a query
// with a LIMIT may need no other node.
type walk struct {
	*source
	query   *result.OwnerScan
	started bool
	cold    *walkCold // nil until it is needed

	owners  []ident.UserID  // listed owners in the view that are still to come
	scanned []ident.ShardID // shards in the view whose owners are still to be enumerated
	last    ident.UserID    // the last owner that was enumerated in scanned[0]
	written []ident.UserID  // owners that the transaction has written, in order

	parts []remotePart // still to be fetched
	rows  []ownerRows  // fetched and still to come
}

// remotePart is the owners on one shard that is not in the view.
type remotePart struct {
	shard  ident.ShardID
	owners []ident.UserID // nil for all
	from   position
	tried  bool // its first page has been asked for
}

func (w *walk) start() error {
	w.started = true
	if w.set == result.AllOwners && w.query.Only == nil {
		w.scanned, w.written = w.shards, w.writtenOwners()
		for _, s := range w.Env.Layout().Users() {
			if !w.inView[s] {
				w.parts = append(w.parts, remotePart{shard: s})
			}
		}
		return nil
	}
	candidates, err := w.candidates(w.query.Only)
	byShard := make(map[ident.ShardID][]ident.UserID)
	for _, owner := range candidates {
		if s := w.shardOf(owner); w.inView[s] {
			w.owners = append(w.owners, owner)
		} else {
			byShard[s] = append(byShard[s], owner)
		}
	}
	for _, s := range slices.Sorted(maps.Keys(byShard)) {
		for owners := range slices.Chunk(byShard[s], ownersPerCall) {
			w.parts = append(w.parts, remotePart{shard: s, owners: owners})
		}
	}
	return err
}

// writtenOwners returns the owners of the transaction's pending rows, who may have no stored ones.
func (w *walk) writtenOwners() []ident.UserID {
	if w.Env.Pending == nil {
		return nil
	}
	owners := make(map[ident.UserID]bool)
	for write := range w.Env.Pending.All() {
		if write.Table.ID == w.Table.ID {
			owners[write.User] = true
		}
	}
	return slices.SortedFunc(maps.Keys(owners), compareOwners)
}

func (w *walk) next(ctx context.Context) (rows result.OwnerRows, ok bool, err error) {
	w.current = w
	if !w.started {
		err = w.start()
	}
	for err == nil {
		switch {
		case len(w.owners) > 0:
			rows.Owner, w.owners = w.owners[0], w.owners[1:]
		case len(w.scanned) > 0:
			rows.Owner, err = w.nextScanned()
		case len(w.rows) > 0:
			rows, err = w.rows[0].parse()
			w.rows = w.rows[1:]
			return rows, err == nil, err
		case len(w.parts) > 0:
			rows.Owner, err = "", w.fetch(ctx)
		default:
			return rows, false, nil
		}
		if rows.Owner != "" && err == nil {
			rows.Visibility, err = w.history(w.shardOf(rows.Owner)).visibility(w.Rights, w.set, rows.Owner)
			if rows.Visibility != result.NoRows && err == nil {
				return rows, true, nil
			}
		}
		if err == nil {
			err = fair.Yield(ctx)
		}
	}
	return rows, false, err
}

// nextScanned returns the next owner of the shard that is being enumerated, or "" at its end.
func (w *walk) nextScanned() (ident.UserID, error) {
	shard := w.scanned[0]
	part, ok := w.Env.View.Partition(w.Table.Partition(shard))
	if !ok {
		return "", errTableGone("table " + w.Table.FullName())
	}
	owner, err := NextOwner(w.Env.View, part, w.last)
	at := slices.IndexFunc(w.written, func(u ident.UserID) bool {
		return w.shardOf(u) == shard
	})
	if at >= 0 && (owner == "" || compareOwners(w.written[at], owner) <= 0) {
		owner = w.written[at]
		w.written = slices.Delete(w.written, at, at+1)
	}
	if w.last = owner; owner == "" {
		w.scanned = w.scanned[1:]
	}
	return owner, err
}

// fetch gets the next page of the first remote part.
func (w *walk) fetch(ctx context.Context) error {
	part, q := &w.parts[0], w.query
	req := pageRequest{Who: w.Rights.ID, Table: w.Table.ID, Set: w.set, Owners: part.owners,
		From: part.from, Index: q.Index, Columns: q.Columns, Deleted: q.Deleted,
		Shards: w.Env.Layout().Count, AsOf: w.asOf}
	for _, s := range q.Spans {
		req.Spans = append(req.Spans, keyRange{s.Lo, s.Hi})
	}
	key, err := pageKey(part.shard, &req)
	if err == nil && !part.tried && part.owners != nil && len(w.parts) > 1 && w.cache[key] == nil {
		err = w.prefetch(ctx, req)
	}
	if part.tried = true; err != nil {
		return err
	}
	p, err := w.page(ctx, part.shard, &req, key)
	if err != nil {
		return err
	}
	if w.rows = p.Owners; p.Next != nil {
		part.from = *p.Next
	} else {
		w.parts = w.parts[1:]
	}
	return nil
}

func pageKey(shard ident.ShardID, req *pageRequest) (string, error) {
	encoded, err := json.Marshal(req)
	return shard.String() + string(encoded), err
}

// page returns a page from another node, or from the cache.
func (s *source) page(ctx context.Context, shard ident.ShardID, req *pageRequest, key string) (
	*page, error,
) {
	if p := s.cache[key]; p != nil {
		return p, nil
	}
	p, err := call(ctx, s.reader.pages, shard, *req)
	if err != nil || req.Owners == nil {
		return &p, err
	}
	return &p, s.cachePage(key, &p)
}

// cachePage keeps a page if there is space for it.
func (s *source) cachePage(key string, p *page) error {
	size := len(key) + p.size()
	if s.cacheBytes+size > maxCacheBytes {
		return nil
	}
	if s.cache == nil {
		s.cache = make(map[string]*page)
	}
	s.cache[key], s.cacheBytes = p, s.cacheBytes+size
	return s.Env.Memory.Grow(int64(size))
}

func (o *ownerRows) parse() (result.OwnerRows, error) {
	rows := result.OwnerRows{Owner: o.Owner, Visibility: o.Visibility,
		Records: make([]row.Record, len(o.Records))}
	for i, encoded := range o.Records {
		if err := rows.Records[i].Parse(encoded); err != nil {
			return rows, err
		}
	}
	return rows, nil
}
