package shardfiles

import (
	"bytes"
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/store"
)

// File is a segment, an upload or an export.
type File struct {
	Content
	Owner ident.UserID // "" in a shared table
	// Provisional means that the record may precede the file, as during a restore.
	Provisional bool
	// Table returns the name of the table that needs the file, or "" if its loss would not matter.
	Table func(context.Context) (string, error)
	// Restored is called after the file was stored again, which may have raced with its deletion.
	Restored func(context.Context) error

	index *Index
	key   []byte
}

// id identifies a file within its shard.
func (f *File) id() string { return f.Parts[0].Path }

// Index is a range of records that name files.
type Index struct {
	Partition keyspace.Name
	Range     store.Range
	// Decode returns the file of a record, or nil if it has none that is in use.
	Decode func(v *store.View, key, value []byte) (*File, error)
}

// pageRecords is the number of records that are read from one view.
const pageRecords = 256

// walk calls visit with the files of a shard that this node holds. It holds no view during the
// calls, so it may or may not visit files that are added meanwhile.
func (m *Manager) walk(ctx context.Context, s ident.ShardID, visit func(*File) error) error {
	if s > m.DB.Layout().Last() { // a split has reserved it, and its parent still has the files
		return nil
	}
	for _, index := range m.Indexes(s) {
		for rest := index.Range; rest.Lo != nil; {
			page, next, err := m.readPage(s, &index, rest)
			if err != nil {
				return err
			}
			for _, f := range page {
				if err := ctx.Err(); err != nil {
					return fault.From(err)
				}
				if err := visit(f); err != nil {
					return err
				}
			}
			rest.Lo = next
		}
	}
	return nil
}

// readPage returns the first files in a range, and the key to continue at, or nil at the end.
func (m *Manager) readPage(s ident.ShardID, index *Index, r store.Range) (
	page []*File, next []byte, err error,
) {
	part, exists := m.DB.Partition(index.Partition)
	v := m.DB.View()
	defer v.Release()
	// A replica that is being replaced by a snapshot would seem to have no files.
	held := m.Log.Holds(s) && m.Log.Holds(ident.SystemShard)
	if now, ok := m.DB.Partition(index.Partition); !held || ok && now.ID != part.ID {
		return nil, nil, fault.New(fault.StorageUnavailable,
			"node %d has no current replica of shard %d; try again", m.Log.Node(), s)
	}
	if !exists {
		return nil, nil, nil
	}
	it := v.Scan(part, r)
	defer func() { err = errors.Join(err, it.Close()) }()
	for n := 0; it.Next(); n++ {
		key := bytes.Clone(it.Key())
		if n == pageRecords {
			return page, key, nil
		}
		f, err := index.Decode(v, key, bytes.Clone(it.Value()))
		if err != nil {
			return nil, nil, err
		}
		if f != nil && len(f.Parts) > 0 {
			f.index, f.key = index, key
			page = append(page, f)
		}
	}
	return page, nil, it.Err()
}

// neededBy returns the table that needs a file after all acknowledged writes, or "" if the file was
// deleted or replaced since the walk found it.
func (m *Manager) neededBy(ctx context.Context, s ident.ShardID, f *File) (string, error) {
	if err := m.CatchUp(ctx, s); err != nil {
		return "", err
	}
	now, _, err := m.readPage(s, f.index, store.Range{Lo: f.key, Hi: append(bytes.Clone(f.key), 0)})
	if err != nil || len(now) == 0 || now[0].id() != f.id() {
		return "", err
	}
	return f.Table(ctx)
}
