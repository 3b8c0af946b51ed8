package oracle_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/tests/sql/oracle"
)

// Both namespaces have the same tables and rows. Only the first has secondary indexes and cold rows.
const (
	indexed ident.NamespaceID = "indexed"
	plain   ident.NamespaceID = "plain"
)

// statementTimeout is far more than any generated statement needs.
const statementTimeout = 30 * time.Second

var (
	root  = engine.Identity{Caller: "root", Role: ident.RoleDBA}
	alice = engine.Identity{Caller: "alice", Role: ident.RoleUser}
)

// kalam is a session on a KalamDB in this process.
type kalam struct {
	db      *engine.Engine
	session *engine.Session
}

// openKalam opens a database in dir, or in memory if dir is empty.
func openKalam(dir string) (*kalam, error) {
	options := engine.Options{Shards: 1, SyncInterval: time.Hour, Live: live.Options{RerunInterval: -1}}
	if dir == "" {
		options.Storage = engine.Memory
	}
	db, err := engine.Open(dir, options)
	if err != nil {
		return nil, err
	}
	return &kalam{db, db.NewSession()}, nil
}

func (k *kalam) close() error {
	k.session.Close()
	return k.db.Close()
}

func (k *kalam) define(ctx context.Context, ns ident.NamespaceID, statement string) error {
	return k.db.Execute(ctx, root, engine.Request{SQL: statement, Namespace: ns}, func(*engine.Result) error { return nil })
}

func (k *kalam) run(ctx context.Context, ns ident.NamespaceID, s *oracle.Statement, part oracle.Part) answer {
	text, params := s.SQL(part)
	return k.exec(ctx, ns, text, params...)
}

func (k *kalam) exec(ctx context.Context, ns ident.NamespaceID, text string, params ...value.Value) (a answer) {
	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()
	request := engine.Request{SQL: text, Params: params, Namespace: ns, Session: k.session}
	a.err = k.db.Execute(ctx, alice, request, func(r *engine.Result) error {
		if r.Rows == nil {
			a.affected = r.Affected
			return nil
		}
		for {
			row, err := r.Rows.Next(ctx)
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			a.rows = append(a.rows, normalRow(row))
		}
	})
	return a
}

func normalRow(row []value.Value) string {
	cells := make([]string, len(row))
	for i, v := range row {
		cells[i] = oracle.Cell(v)
	}
	return strings.Join(cells, ", ")
}
