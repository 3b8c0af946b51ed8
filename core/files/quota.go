package files

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Bytes count against files.quota before they reach a storage. Every content begins as a draft,
// which records the bytes reserved for it: its declared size, or else a little more than has been
// received. The leader of the owner's shard admits each reservation, so the node that receives a
// content does not matter, and the reservations survive a restart.
//
// A file counts through its row. Deleting the row therefore frees the quota at once, although the
// content stays until it is swept. If the table has HISTORY, the content counts until that ends.

// Usage is what counts against an owner's files.quota, in bytes.
type Usage struct {
	// Tables has the files, the unfinished uploads and the history of each table of files. A content
	// that several files have counts once, in the first table.
	Tables map[ident.TableID]int64 `json:"tables"`
	// Old has the part of Tables that is history.
	Old map[ident.TableID]int64 `json:"old,omitempty"`
	// Temporary is the exports, uploaded archives and form parts, and contents being received.
	Temporary int64 `json:"temporary"`
}

// Total returns the sum of all bytes.
func (u Usage) Total() int64 {
	sum := u.Temporary
	for _, n := range u.Tables {
		sum += n
	}
	return sum
}

// Usage counts what an owner stores.
func (f *Files) Usage(ctx context.Context, owner ident.UserID) (Usage, error) {
	return f.usages.call(ctx, owner, owner)
}

func (f *Files) usageHere(
	ctx context.Context, s ident.ShardID, owner ident.UserID, emit func(Usage) error,
) error {
	v := f.DB.View()
	defer v.Release()
	usage := Usage{Tables: make(map[ident.TableID]int64), Old: make(map[ident.TableID]int64)}
	uploads, now := make(map[string]int64), f.Now()
	err := f.eachDraft(v, s, owner, func(d *draft) {
		if d.Upload != nil {
			uploads[d.ID] = d.charge(now)
		} else {
			usage.Temporary += d.charge(now)
		}
	})
	if err != nil {
		return err
	}
	counted := make(map[string]bool)
	for _, t := range f.Catalog.Snapshot().All() {
		if t.State != ddl.Ready || !t.ListsFiles() {
			continue
		}
		id, size, sum := t.Column(ddl.FileID), t.Column(ddl.FileSize), t.Column(ddl.FileSum)
		err := f.eachChargedRow(ctx, v, t, s, owner, func(row []value.Value) {
			if row[sum].IsNull() {
				usage.Tables[t.ID] += uploads[row[id].Str()]
			} else if !counted[row[sum].Str()] {
				counted[strings.Clone(row[sum].Str())] = true
				usage.Tables[t.ID] += row[size].Int()
			}
		})
		if err != nil {
			return err
		}
	}
	err = f.eachInHistory(ctx, v, owner, "", func(t *ddl.Table, n *labels.FileNote) bool {
		if !counted[n.Sum] {
			counted[n.Sum] = true
			usage.Tables[t.ID] += n.Size
			usage.Old[t.ID] += n.Size
		}
		return true
	})
	if err != nil {
		return err
	}
	return emit(usage)
}

func (f *Files) eachDraft(
	v *store.View, s ident.ShardID, owner ident.UserID, visit func(*draft),
) error {
	_, err := catalog.KeptUploads.On(s).Of(owner).Documents(f.DB, v,
		func(doc *catalog.Document) (bool, error) {
			if strings.HasPrefix(doc.Name, commit.HeldPrefix) ||
				strings.HasPrefix(doc.Name, commit.LoosePrefix) {
				return false, nil
			}
			var d draft
			err := read(doc, &d)
			if err == nil {
				visit(&d)
			}
			return false, err
		})
	return err
}

func (f *Files) eachChargedRow(ctx context.Context, v *store.View, t *ddl.Table, s ident.ShardID,
	owner ident.UserID, visit func([]value.Value),
) (err error) {
	part, ok := f.DB.Partition(t.Partition(s))
	if !ok {
		return nil
	}
	rows := table.Table{Part: part, Cold: f.Tier}.Scan(ctx, v, owner, table.Span{})
	defer func() { err = errors.Join(err, rows.Close()) }()
	row := make([]value.Value, len(t.Columns))
	for rows.Next() {
		rec := rows.Record()
		if rec.Deleted || rec.Seq <= t.UnchargedUpTo {
			continue
		}
		reader, err := f.Catalog.Snapshot().Reader(t, rec.Schema)
		if err == nil {
			err = reader.Read(rec, row)
		}
		if err != nil {
			return err
		}
		visit(row)
	}
	return rows.Err()
}

// charge returns the bytes that a draft counts for. An upload counts only while it has a row.
func (d *draft) charge(now time.Time) int64 {
	switch {
	case d.Upload != nil:
		return max(d.Reserved, d.Upload.Size, d.Upload.Offset)
	case d.Until.After(now):
		return d.Reserved
	}
	return 0
}

// charged runs a write that changes an owner's usage by some bytes, unless they exceed the quota.
// This node must lead the owner's shard.
func (f *Files) charged(
	ctx context.Context, owner ident.UserID, bytes int64, write func() error,
) error {
	r, err := f.Quota.Reserve(ctx, owner, quota.Amount{FileBytes: bytes})
	if err != nil {
		return err
	}
	err = write()
	r.Settle(err)
	return err
}

// freed notes that an owner's usage may have shrunk by an amount that only a count can tell.
func (f *Files) freed(owner ident.UserID) error {
	payer, err := f.Quota.Payer(owner)
	f.Quota.Invalidate(payer)
	f.Quota.Invalidate(owner)
	return err
}

// CheckImport returns an error if an owner can't store total more bytes, in files of which the
// largest has the given size. This node must lead the owner's shard.
func (f *Files) CheckImport(ctx context.Context, owner ident.UserID, largest, total int64) error {
	if err := f.checkSize(largest); err != nil {
		return err
	}
	return f.Quota.Check(ctx, owner, quota.Amount{FileBytes: total})
}

// minHeadroom is the least that a meter reserves ahead of the bytes that it has read.
const minHeadroom = 256 << 10

// meter reads a content of unknown size, and reserves quota for its bytes before it returns them.
type meter struct {
	ctx      context.Context
	files    *Files
	from     io.Reader
	draft    renewal
	read     int64
	reserved int64
	grown    bool  // it has changed the reservation
	err      error // of a reservation that failed
}

// meter returns a reader for the rest of a draft's content, of which offset bytes are stored.
func (f *Files) meter(
	ctx context.Context, owner ident.UserID, d *draft, offset int64, from io.Reader,
) *meter {
	return &meter{ctx: ctx, files: f, from: from, draft: renewal{Owner: owner, ID: d.ID},
		read: offset, reserved: d.charge(f.Now())}
}

// Read implements io.Reader.
func (m *meter) Read(p []byte) (int, error) {
	n, err := m.from.Read(p)
	if need := m.read + int64(n); need > m.reserved && m.files.Quota != nil {
		if m.err = m.reserve(need); m.err != nil {
			return 0, m.err
		}
	}
	m.read += int64(n)
	return n, err
}

// reserve raises the reservation to at least need. Each call costs a write, so it asks for a
// quarter more, and for less when the quota is nearly full.
func (m *meter) reserve(need int64) error {
	for headroom := max(minHeadroom, need/4); ; headroom /= 8 {
		err := m.resize(m.ctx, need+headroom)
		if headroom == 0 || !fault.Is(err, fault.QuotaExceeded) {
			return err
		}
	}
}

func (m *meter) resize(ctx context.Context, size int64) error {
	r := m.draft
	r.Reserve = &size
	_, err := m.files.renews.call(ctx, r.Owner, r)
	if err == nil {
		m.reserved, m.grown = size, true
	}
	return err
}

// trim releases the headroom, also after the sender has gone.
func (m *meter) trim() error {
	if !m.grown || m.reserved == m.read {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(m.ctx), discardTime)
	defer cancel()
	return m.resize(ctx, m.read)
}
