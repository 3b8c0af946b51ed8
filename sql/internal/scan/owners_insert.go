package scan

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// insertOpener is implemented by a result.Owners that supports INSERT INTO ns.*.t.
type insertOpener interface {
	// OpenInsert returns the shard whose owners this execution inserts rows for, and the keys of
	// source to read. keys is nil if it inserts nothing. With byOwner, it sets Env.Target. The
	// arguments are those of rel.OwnersInsert.
	OpenInsert(env *result.Env, target, source *ddl.Table, byOwner, byKey bool) (
		shard ident.ShardID, keys *table.Span, err error)
}

// OpenInsert restricts the sources of an INSERT into ns.*.t, whose target is s, to the current step
// of its job. ok is false if this execution inserts nothing.
func (s *Source) OpenInsert(o *rel.OwnersInsert, sources []Source) (
	shard ident.ShardID, ok bool, err error,
) {
	opener, ok := s.env.Groups.(insertOpener)
	if !ok {
		return 0, false, fault.New(fault.Unsupported, "rows cannot be inserted for several owners here")
	}
	var def *ddl.Table
	if o.Source != nil {
		def = o.Source.Stored()
	}
	shard, keys, err := opener.OpenInsert(s.env, s.Table.Stored(), def, o.ByOwner, o.ByKey)
	if err != nil || keys == nil || def == nil {
		return shard, keys != nil, err
	}
	sources[o.Source.Number].restricted, sources[o.Source.Number].keys = o.ByKey, keys
	for _, t := range o.OneOwner {
		owner := &Source{Table: t, env: s.env, asOf: sources[t.Number].asOf}
		if err := owner.SetOwner(s.env.Target); err != nil {
			return 0, false, err
		}
		sources[t.Number].Groups, sources[t.Number].others = []*Source{owner}, nil
	}
	return shard, true, nil
}

// SetOwner makes s the rows of an owner to which the caller has the rights.
func (s *Source) SetOwner(owner ident.UserID) error {
	s.Owner, s.restricted = owner, false
	return s.openPartition()
}
