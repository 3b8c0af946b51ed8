package flows

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// qualifyOwners returns FOR EACH with the namespace of its table filled in. each may be nil.
func qualifyOwners(c *statement.Call, each *ast.FlowOwners) (_ *ast.FlowOwners, err error) {
	if each == nil || each.In.Name == "" {
		return each, nil
	}
	qualified := *each
	qualified.In.Namespace, err = c.In(each.In.Namespace)
	return &qualified, err
}

// describeOwners returns the end of a flow's source in SHOW FLOWS. each may be nil.
func describeOwners(each *ast.FlowOwners) string {
	if each == nil {
		return ""
	}
	text := " for each owner"
	if !each.Groups {
		text = " for each user"
	} else if !each.Users {
		text = " for each group"
	}
	if each.In.Name != "" {
		text += fmt.Sprintf(" in %s.%s", each.In.Namespace, each.In.Name)
	}
	return text
}

// ownerTables returns the tables in which a row makes its owner part of a round.
func (s *Service) ownerTables(each *ast.FlowOwners) ([]*ddl.Table, error) {
	tables := s.Catalog.Snapshot()
	if each.In.Name == "" {
		return slices.DeleteFunc(tables.All(), func(t *ddl.Table) bool {
			return !t.PerUser() || t.State == ddl.Dropping
		}), nil
	}
	t, err := tables.Table(each.In.Namespace, string(each.In.Name))
	if err == nil && !t.PerUser() {
		err = fault.New(fault.InvalidParameter, "the rows of %s have no owners; after FOR EACH ... IN, "+
			"name a USER table or a per-user STREAM table", t.FullName())
	}
	return []*ddl.Table{t}, err
}

// ownerList yields the owners of a round in one shard, in the order of their ids. Groups come
// first, since their ids begin with a byte below that of any user.
type ownerList struct {
	*Service
	view    *store.View
	each    *ast.FlowOwners
	sources []ownerSource
}

// ownerSource is one sorted set of owners, such as those with rows in a table.
type ownerSource struct {
	head ident.UserID // its next owner; "" at its end
	// seek returns its first owner at or after from, or "".
	seek func(from ident.UserID) (ident.UserID, error)
}

// firstUser sorts after all groups, and not after any user.
const firstUser ident.UserID = "\x02"

// justAfter returns a position between an id and all later ones.
func justAfter(id ident.UserID) ident.UserID { return id + "\x01" }

// listOwners returns the owners from an id on, as a view has them.
func (s *Service) listOwners(v *store.View, id ident.ShardID, each *ast.FlowOwners,
	from ident.UserID,
) (*ownerList, error) {
	tables, err := s.ownerTables(each)
	if err != nil {
		return nil, err
	}
	if _, err := currentOwners(v, id); err != nil {
		return nil, err
	}
	l := &ownerList{Service: s, view: v, each: each}
	if each.In.Name == "" && each.Groups {
		tables = append(tables, catalog.KeptGroups.Table())
	}
	if each.In.Name == "" && each.Users {
		l.sources = append(l.sources, ownerSource{seek: func(from ident.UserID) (ident.UserID, error) {
			return l.seekAccount(id, from)
		}})
	}
	for _, t := range tables {
		if part, ok := s.DB.Partition(t.Partition(id)); ok {
			l.sources = append(l.sources, ownerSource{seek: func(from ident.UserID) (ident.UserID, error) {
				return seekRowOwner(v, part, from)
			}})
		}
	}
	if from = max(from, justAfter("")); !each.Groups {
		from = max(from, firstUser)
	}
	for i := range l.sources {
		if l.sources[i].head, err = l.sources[i].seek(from); err != nil {
			return nil, err
		}
	}
	return l, nil
}

// next returns the next owner, or "" after the last.
func (l *ownerList) next(ctx context.Context) (ident.UserID, error) {
	for ctx.Err() == nil {
		var owner ident.UserID
		for _, src := range l.sources {
			if src.head != "" && (owner == "" || src.head < owner) {
				owner = src.head
			}
		}
		if owner == "" || owner >= firstUser && !l.each.Users {
			return "", nil
		}
		var err error
		for i := range l.sources {
			if src := &l.sources[i]; src.head == owner && err == nil {
				src.head, err = src.seek(justAfter(owner))
			}
		}
		if err != nil {
			return "", err
		}
		if active, err := l.isActive(l.view, owner); active || err != nil {
			return owner, err
		}
	}
	return "", ctx.Err()
}

// isActive reports whether a dba's flow can run for an owner. The rows of a dropped user or group
// remain for a while.
func (s *Service) isActive(v *store.View, owner ident.UserID) (bool, error) {
	if id, ok := owner.Group(); ok {
		g, err := group.Reader{DB: s.DB}.Find(v, id)
		return g != nil, err
	}
	u, _, err := s.Accounts.Account(owner)
	return err == nil && (u == nil || u.Deleted == nil && u.Role != ident.RoleSystem), err
}

// seekAccount returns the first account of the role user at or after from, whose rows belong in a
// shard.
func (l *ownerList) seekAccount(id ident.ShardID, from ident.UserID) (ident.UserID, error) {
	const afterAllUsers = "\xff"
	var found ident.UserID
	err := catalog.KeptUsers.Between(l.DB, l.view, string(from), afterAllUsers, false,
		func(name string, _ clock.Seq, decode func(any) error) error {
			if l.view.Layout().Of(ident.UserID(name)) != id {
				return nil
			}
			var account struct{ Role ident.Role }
			if err := decode(&account); err != nil || account.Role != ident.RoleUser {
				return err
			}
			found = ident.UserID(name)
			return errEnough
		})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return found, err
}

// seekRowOwner returns the first owner at or after from who has a row that is not deleted. Cold
// rows count, since each has a record.
func seekRowOwner(v *store.View, part store.Partition, from ident.UserID) (ident.UserID, error) {
	_, end := row.RowSpace()
	it := v.Scan(part, store.Range{Lo: row.UserPrefix(from, 0), Hi: end})
	defer it.Close()
	for it.Next() {
		rec, err := row.ParseRecord(it.Value())
		if err != nil {
			return "", err
		}
		if !rec.Deleted {
			owner, _, err := row.SplitKey(it.Key())
			return owner, err
		}
	}
	return "", it.Err()
}
