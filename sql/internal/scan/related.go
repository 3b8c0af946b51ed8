package scan

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// OpenRelated opens an owner's rows of a table that a foreign key leads to, without checking the
// caller's rights.
//
// REQUIRES: the statement has opened the table's shard already.
func (s *Source) OpenRelated(env *result.Env, t *rel.Table, owner ident.UserID) error {
	*s = Source{Table: t, Owner: owner, env: env}
	return s.openStore()
}
