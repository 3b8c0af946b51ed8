// Package backups has the statements that make backups and restore them. What they do is in
// core/backup.
package backups

import (
	"cmp"
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Statements returns the statements about backups.
func Statements(b func() *backup.Backups) statement.Table {
	s := backups{b}
	return statement.Table{
		dialect.BackupDatabase:   statement.StartsJob(access.DBA, s.backup),
		dialect.BackupNamespace:  statement.StartsJob(access.DBA, s.backup),
		dialect.BackupUser:       statement.StartsJob(access.DBA, s.backup),
		dialect.DropBackup:       {Run: statement.Run(s.drop), Who: access.DBA},
		dialect.ShowBackups:      {Run: statement.Run(s.show), Who: access.DBA},
		dialect.RestoreDatabase:  statement.StartsJob(access.DBA, s.restore),
		dialect.RestoreNamespace: statement.StartsJob(access.DBA, s.restore),
		dialect.RestoreTable:     statement.StartsJob(access.DBA, s.restore),
		dialect.RestoreUserData:  statement.StartsJob(access.DBA, s.restore),
		dialect.RestoreShard:     statement.StartsJob(access.DBA, s.restore),
	}
}

type backups struct{ of func() *backup.Backups }

func (s backups) backup(ctx context.Context, c *statement.Call, n *ast.Backup) (
	statement.Started, error,
) {
	owner, err := s.of().Owners.CalledContext(ctx, n.User)
	if err != nil {
		return statement.Started{}, err
	}
	r, err := s.of().Start(ctx, c.ID, backup.Wanted{
		Scope:   backup.Scope{Namespace: n.Namespace, Owner: owner},
		Storage: n.Storage, Path: n.Path, Incremental: n.Incremental, Continuous: n.Continuous,
	})
	if err != nil {
		return statement.Started{}, err
	}
	if warning := s.of().EncryptionWarning(r.Scope); warning != "" {
		c.Warnings = &[]string{warning}
	}
	return statement.Started{ID: r.ID, Job: r.Job,
		Message: fmt.Sprintf("backup %s started as job %s", r.ID, r.Job)}, nil
}

func (s backups) drop(ctx context.Context, _ *statement.Call, n *ast.DropBackup) (
	*statement.Answer, error,
) {
	note, err := s.of().DropWithNote(ctx, n.ID)
	if err != nil {
		return nil, err
	}
	if note != "" {
		note = "; " + note
	}
	return &statement.Answer{Message: fmt.Sprintf("backup %s dropped%s", n.ID, note)}, nil
}

func (s backups) restore(ctx context.Context, c *statement.Call, n *ast.Restore) (
	statement.Started, error,
) {
	owner, err := s.of().Owners.CalledContext(ctx, n.User)
	if err != nil {
		return statement.Started{}, err
	}
	r := backup.Restore{
		Scope: backup.Scope{Namespace: n.Namespace, Owner: owner}, As: n.As,
		Storage: n.Storage, Path: n.Path, Until: n.Until, VerifyOnly: n.VerifyOnly, By: c.ID.Caller,
		WithDroppedUsers: n.WithDroppedUsers, Shard: n.Shard,
		Table: n.Table.Name, AsTable: n.AsTable.Name,
	}
	if r.Table != "" {
		if r.Namespace, err = c.In(n.Table.Namespace); err != nil {
			return statement.Started{}, err
		}
	}
	if r.AsTable != "" {
		r.As = cmp.Or(n.AsTable.Namespace, r.Namespace)
	}
	rec, err := s.of().Restore(ctx, r)
	if err != nil {
		return statement.Started{}, err
	}
	return statement.Started{Job: rec.ID, Message: fmt.Sprintf("restore started as job %s",
		rec.ID)}, nil
}

// show answers the rows of system.backups, or those that have the database or a namespace.
func (s backups) show(ctx context.Context, c *statement.Call, n *ast.ShowBackups) (
	*statement.Answer, error,
) {
	if n.Storage != "" {
		return s.in(ctx, n)
	}
	const scope = 2 // column of system.backups
	return c.RowsOf(ctx, system.Backups, func(row []value.Value) bool {
		has := row[scope].Str()
		return !n.Database && n.Namespace == "" || has == backup.Scope{}.String() ||
			n.Namespace != "" && has == backup.Scope{Namespace: n.Namespace}.String()
	})
}

// in answers what a storage has.
func (s backups) in(ctx context.Context, n *ast.ShowBackups) (*statement.Answer, error) {
	all, err := s.of().In(ctx, n.Storage)
	if err != nil {
		return nil, err
	}
	rows := make([][]value.Value, len(all))
	for i, f := range all {
		scope := f.Scope.String()
		if f.Backups == 0 {
			scope = "unknown"
		}
		rows[i] = []value.Value{result.Text(f.Path), result.Text(scope),
			value.NewTimestamp(f.First), value.NewTimestamp(f.Reaches), value.NewBigInt(int64(f.Backups)),
			value.NewBool(f.Own), result.TextOrNull(f.Problem)}
	}
	return &statement.Answer{Rows: result.Given(rows), Columns: []result.Column{
		{Name: "path", Kind: value.Text, NotNull: true}, {Name: "scope", Kind: value.Text, NotNull: true},
		{Name: "first_at", Kind: value.Timestamp, NotNull: true},
		{Name: "reaches", Kind: value.Timestamp, NotNull: true},
		{Name: "backups", Kind: value.Int64, NotNull: true},
		{Name: "of_this_database", Kind: value.Bool, NotNull: true},
		{Name: "problem", Kind: value.Text},
	}}, nil
}
