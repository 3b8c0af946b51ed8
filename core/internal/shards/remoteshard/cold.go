package remoteshard

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/records/rowuse"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Cold returns the reader of cold rows for a view. The rows of a snapshot are fetched by its node,
// since a segment in a folder is only on the nodes of its shard.
func Cold(v *store.View, local table.Cold) table.Cold {
	if v == nil || v.Remote() == nil {
		return local
	}
	return coldRows{local}
}

type coldRows struct{ local table.Cold }

// RowUse implements rowuse.Source.
func (c coldRows) RowUse() *rowuse.Tracker {
	if local, ok := c.local.(rowuse.Source); ok {
		return local.RowUse()
	}
	return nil
}

type fetchRequest struct {
	partitionRef
	Owner   ident.UserID     `json:"owner"`
	Columns []ident.ColumnID `json:"columns"` // nil for all
}

type fetchResult struct {
	Thawed []bool `json:"thawed"` // for each record; see row.Record
}

// Fetch implements table.Cold.
func (c coldRows) Fetch(ctx context.Context, v *store.View, p store.Partition, owner ident.UserID,
	columns []ident.ColumnID, recs []*row.Record,
) error {
	var sn *Snapshot
	if j, ok := v.Remote().(*joined); ok {
		sn = j.find(p.Name)
	}
	if sn == nil {
		return c.local.Fetch(ctx, v, p, owner, columns, recs)
	}
	fair.Pause(ctx) // waiting for another node is not running time
	var thawed []bool
	var data []byte
	err := call(ctx, sn.shards.opts.Wire, sn.node, remote.Call{Func: callFetch, Data: encode(recs)},
		fetchRequest{partitionRef{sn.id, p.Name}, owner, columns},
		func(res fetchResult, d []byte) { thawed, data = res.Thawed, d })
	if err != nil {
		return sn.explain(ctx, err)
	}
	whole, err := decode(data)
	if err != nil || len(whole) != len(recs) || len(thawed) != len(recs) {
		return errFields
	}
	for i, rec := range recs {
		*rec = *whole[i]
		rec.Thawed = thawed[i]
	}
	return nil
}

// Scan implements table.Cold.
func (c coldRows) Scan(ctx context.Context, v *store.View, w table.Wanted) (table.Scan, error) {
	if w.Part.IsRemote() {
		return nil, nil //nolint:nilnil // the rows are fetched
	}
	return c.local.Scan(ctx, v, w)
}

// Outlook implements table.Cold.
func (c coldRows) Outlook(ctx context.Context, v *store.View, w table.Wanted) (
	table.Outlook, error,
) {
	if w.Part.IsRemote() {
		return table.Outlook{Unknown: true}, nil
	}
	return c.local.Outlook(ctx, v, w)
}

func (s *Shards) serveFetch(
	ctx context.Context, req fetchRequest, data []byte, respond func(fetchResult, []byte) error,
) error {
	recs, err := decode(data)
	if err != nil {
		return err
	}
	err = s.read(req.partitionRef, func(v *store.View, part store.Partition) error {
		return s.opts.Cold.Fetch(ctx, v, part, req.Owner, req.Columns, recs)
	})
	if err != nil {
		return err
	}
	var res fetchResult
	for _, rec := range recs {
		res.Thawed = append(res.Thawed, rec.Thawed)
	}
	return respond(res, encode(recs))
}

func encode(recs []*row.Record) (data []byte) {
	var one []byte
	for _, rec := range recs {
		one = row.AppendRecord(one[:0], *rec)
		data = appendField(data, one)
	}
	return data
}

func decode(data []byte) ([]*row.Record, error) {
	fields, err := splitFields(data)
	recs := make([]*row.Record, len(fields))
	for i := 0; i < len(fields) && err == nil; i++ {
		recs[i] = new(row.Record)
		err = recs[i].Parse(fields[i])
	}
	return recs, err
}
