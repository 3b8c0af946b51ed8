package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

// mariadbPeers starts a MariaDB with its default settings: InnoDB, which syncs each commit.
func (b *bench) mariadbPeers(ctx context.Context) ([]peer, func() error, error) {
	s, err := mariadb.Start(ctx, nil, nil)
	if errors.Is(err, mariadb.ErrMissing) {
		fmt.Fprintln(b.notes, "skipped: MariaDB: not installed")
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	db, err := s.Open("")
	if err != nil {
		return nil, s.Close, err
	}
	connect := func(ctx context.Context, r *request, user string) (client, error) {
		return prepared(ctx, db, r, user)
	}
	stop := func() error { return errors.Join(db.Close(), s.Close()) }
	return []peer{{"mariadb_", "by a prepared statement, MariaDB with its default settings",
		s.PID(), connect}}, stop, fillMariaDB(ctx, db)
}

func fillMariaDB(ctx context.Context, db *sql.DB) error {
	for _, q := range sharedTables() {
		if _, err := db.ExecContext(ctx, q); err != nil {
			return err
		}
	}
	err := fillMessages(true, func(_, values string) error {
		_, err := db.ExecContext(ctx, "INSERT INTO bench.messages VALUES "+values)
		return err
	})
	if err == nil {
		_, err = db.ExecContext(ctx, "ANALYZE TABLE bench.messages")
	}
	return err
}

func prepared(ctx context.Context, db *sql.DB, r *request, user string) (client, error) {
	c, err := db.Conn(ctx)
	if err != nil {
		return client{}, err
	}
	s, err := c.PrepareContext(ctx, r.shared)
	if err != nil {
		return client{}, errors.Join(err, c.Close())
	}
	// nothing was written that a failure to say goodbye could lose
	return client{close: func() { _ = errors.Join(s.Close(), c.Close()) }, step: func(int) error {
		rows, err := s.QueryContext(ctx, append([]any{user}, r.params()...)...)
		if err != nil {
			return err
		}
		return errors.Join(r.scan(rows), rows.Close())
	}}, nil
}
