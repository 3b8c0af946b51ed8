package owner

import (
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Usage is what an owner has in a table.
type Usage struct {
	Owner     ident.UserID      `json:"owner"`
	Namespace ident.NamespaceID `json:"namespace"`
	Table     ident.TableName   `json:"table"`
	Rows      int64             `json:"rows"`
	Hot       int64             `json:"hot,omitempty"`   // bytes of rows, history and charged indexes
	Cold      int64             `json:"cold,omitempty"`  // the rows' share of their segments
	Files     int64             `json:"files,omitempty"` // bytes of contents that the rows name
	// OldHot and OldFiles are the parts of Hot and Files that are history.
	OldHot   int64 `json:"old_hot,omitempty"`
	OldFiles int64 `json:"old_files,omitempty"`
}

// maxUsage bounds the rows that system.usage shows.
const maxUsage = 100_000

var errEnough = errors.New("enough")

// Usage returns what an owner has in each table; for "" what all have, the first 100,000.
func (o *Owners) Usage(ctx context.Context, owner ident.UserID) (all []Usage, err error) {
	shards := []ident.ShardID{o.shard(owner)}
	if owner == "" {
		shards = o.DB.Layout().Users()
	}
	type key struct {
		owner ident.UserID
		ns    ident.NamespaceID
		table ident.TableName
	}
	seen := make(map[key]bool) // a shard may be told again
	err = o.usages.Each(ctx, shards, owner, func(_ ident.ShardID, u Usage) error {
		if k := (key{u.Owner, u.Namespace, u.Table}); !seen[k] {
			seen[k], all = true, append(all, u)
		}
		if len(all) == maxUsage {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return all, err
}

// Charged returns everything that counts against an owner's quotas. In addition to Usage, that is
// the groups that are charged to a user, and, where files.quota is set, the temporary files, which
// are shown as the table system.exports. For "" it is Usage.
func (o *Owners) Charged(ctx context.Context, owner ident.UserID) (all []Usage, err error) {
	if owner == "" {
		return o.Usage(ctx, owner)
	}
	var groups []ident.UserID
	if o.Quotas.Payers != nil {
		if groups, err = o.Quotas.Payers.Groups(ctx, owner); err != nil {
			return nil, err
		}
	}
	for _, of := range slices.Insert(groups, 0, owner) {
		tables, err := o.Usage(ctx, of)
		if err != nil {
			return nil, err
		}
		for i := 0; i < len(tables) && of != owner && o.Quotas.GroupHistory; i++ {
			u := &tables[i]
			u.Hot, u.Files, u.OldHot, u.OldFiles = u.Hot-u.OldHot, u.Files-u.OldFiles, 0, 0
		}
		if all = append(all, tables...); o.Files.Quota == nil {
			continue
		}
		files, err := o.Files.Usage(ctx, of)
		if err != nil {
			return nil, err
		}
		if files.Temporary > 0 {
			all = append(all, Usage{Owner: of, Namespace: names.Namespace,
				Table: ident.TableName(names.Exports), Files: files.Temporary})
		}
	}
	return all, nil
}

// Has returns how much an owner has in all.
func (o *Owners) Has(ctx context.Context, owner ident.UserID) (has limit.Has, err error) {
	a, err := o.Amount(ctx, owner)
	return limit.Has{Rows: a.Rows, Bytes: a.Bytes, Files: a.Files}, err
}

// Amount is Has for the engine's ledger of rows.
func (o *Owners) Amount(ctx context.Context, owner ident.UserID) (has quota.Amount, err error) {
	all, err := o.Usage(ctx, owner)
	for _, u := range all {
		has.Rows += u.Rows
		has.Bytes += u.Hot + u.Cold
		has.OldBytes += u.OldHot
		if u.Table == ddl.FilesTable {
			has.Files += u.Rows
		}
	}
	return has, err
}

// UsageFor returns the rows of system.usage that somebody may see.
func (o *Owners) UsageFor(ctx context.Context, id session.Identity) ([][]value.Value, error) {
	owner := id.Owner()
	if access.Manages(id.Role) && id.As == "" && id.Group == "" {
		owner = ""
	} else if err := o.may(id, owner, o.roleOnAnyNode(ctx)); err != nil {
		return nil, err
	}
	leaving, err := o.Erasures.Leaving()
	if err != nil {
		return nil, err
	}
	all, err := o.Charged(ctx, owner)
	all = slices.DeleteFunc(all, func(u Usage) bool { return leaving[u.Owner] })
	return UsageRows(all), err
}

// UsageRows returns usages as system.usage has them.
func UsageRows(all []Usage) [][]value.Value {
	rows := make([][]value.Value, len(all))
	for i, u := range all {
		rows[i] = []value.Value{
			result.Text(u.Owner.Shown()), result.Text(u.Namespace), result.Text(u.Table),
			value.NewBigInt(u.Rows), value.NewBigInt(u.Hot), value.NewBigInt(u.Cold),
			value.NewBigInt(u.Files),
		}
	}
	return rows
}

func (o *Owners) usageHere(
	ctx context.Context, s ident.ShardID, owner ident.UserID, emit func(Usage) error,
) error {
	v := o.DB.View()
	defer v.Release()
	for _, t := range o.tables() {
		part, ok := o.DB.Partition(t.Partition(s))
		if !ok {
			continue
		}
		if err := o.usageIn(ctx, v, t, part, owner, emit); err != nil {
			return err
		}
	}
	return o.labelUsage(ctx, v, s, owner, emit)
}

// usageIn emits what one owner, or each for "", has in a partition.
func (o *Owners) usageIn(ctx context.Context, v *store.View, t *ddl.Table, part store.Partition,
	owner ident.UserID, emit func(Usage) error,
) (err error) {
	cold := make(map[ident.UserID]int64)
	add := func(u ident.UserID, e *manifest.Entry) error {
		cold[u] += quota.SegmentShare(e, e.Live)
		return ctx.Err()
	}
	switch {
	case t.UnchargedUpTo != 0: // a segment may mix restored and later rows, so each row adds its share
	case owner == "":
		err = manifest.All(v, part, "", add)
	default:
		err = manifest.Of(v, part, owner, func(e *manifest.Entry) error { return add(owner, e) })
	}
	if err != nil {
		return err
	}
	var history map[ident.UserID]int64
	if t.History > 0 {
		if history, err = versionBytes(ctx, v, part, owner, t.UnchargedUpTo); err != nil {
			return err
		}
	}
	it := v.Scan(part, rowsOf(owner)) // includes deleted rows for as long as they have versions
	defer func() { err = errors.Join(err, it.Close()) }()
	u := Usage{Namespace: t.Namespace, Table: t.Name}
	var charged []ident.IndexID
	if o.Quotas.Indexes {
		charged = fulltext.Spaces(t.Indexes...)
	}
	var restored int64 // the owner's uncharged rows
	tell := func() error {
		u.Cold, u.Hot, u.OldHot = cold[u.Owner], u.Hot+history[u.Owner], history[u.Owner]
		if u.Rows == 0 && u.Hot == 0 {
			return nil
		}
		for _, index := range charged {
			size, err := quota.IndexBytes(v, part, u.Owner, index, ctx.Err)
			if err != nil {
				return err
			}
			if restored > 0 {
				size = size / (u.Rows + restored) * u.Rows
			}
			u.Hot += size
		}
		if t.ListsFiles() {
			files, err := o.Files.Usage(ctx, u.Owner)
			if err != nil {
				return err
			}
			u.Files, u.OldFiles = files.Tables[t.ID], files.Old[t.ID]
		}
		return emit(u)
	}
	var rec row.Record
	expired := o.Guard.ExpiredBelow(o.Clock.Time(), t.TTL)
	for n := 0; it.Next(); n++ {
		of, _, err := row.SplitKey(it.Key())
		if err != nil {
			return err
		}
		if of != u.Owner || n == 0 {
			if err := errors.Join(tell(), ctx.Err()); err != nil {
				return err
			}
			u, restored = Usage{Owner: of, Namespace: t.Namespace, Table: t.Name}, 0
		}
		if err := rec.Parse(it.Value()); err != nil {
			return err
		}
		if rec.Deleted || rec.Seq < expired {
			continue
		}
		if rec.Seq <= t.UnchargedUpTo {
			restored++
			continue
		}
		if rec.Cold && t.UnchargedUpTo != 0 {
			segment, _, err := manifest.Get(v, nil, part, of, rec.Place().Segment)
			if err != nil {
				return err
			}
			cold[of] += quota.SegmentShare(&segment, 1)
		}
		u.Rows++
		u.Hot += int64(len(it.Key()) + len(it.Value()))
	}
	return errors.Join(it.Err(), tell())
}
