package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
)

// scope says what is backed up or restored.
type scope struct{ namespace, owner, path string }

func (s *scope) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.namespace, "namespace", "", "only this namespace")
	cmd.Flags().StringVar(&s.owner, "for", "", "only the data of this user or group")
	cmd.Flags().StringVar(&s.path, "path", "", "directory within the storage (default backups)")
}

// sql returns the scope as statements have it, and where the backups are.
func (s *scope) sql() (of, at string, err error) {
	if s.path != "" {
		at = " PATH " + sqltext.String(s.path)
	}
	switch {
	case s.namespace != "" && s.owner != "":
		return "", "", usageError{errors.New("--namespace and --for cannot be used together")}
	case s.namespace != "":
		return "NAMESPACE " + sqltext.Ident(s.namespace), at, nil
	case s.owner != "":
		return "USER " + sqltext.String(s.owner), at, nil
	}
	return "DATABASE", at, nil
}

// tableName quotes a table's name. One without a namespace is in that of --namespace.
func (s *scope) tableName(name string) string {
	ns, table, qualified := strings.Cut(name, ".")
	if !qualified {
		ns, table = s.namespace, name
	}
	if ns == "" {
		return sqltext.Ident(table)
	}
	return sqltext.Ident(ns) + "." + sqltext.Ident(table)
}

// backupCommand returns the command that makes a backup. started is set once its command line was
// understood.
func backupCommand(started *bool) *cobra.Command {
	var f flags
	var s scope
	var incremental, continuous bool
	cmd := &cobra.Command{
		Use:   "backup STORAGE",
		Short: "back up to one of the server's storages and wait until it is done",
		Example: "  kalam backup archive\n  kalam backup archive --incremental\n" +
			"  kalam backup archive --namespace chat --path chat",
		Args:   usageArgs,
		PreRun: func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, args []string) error {
			of, at, err := s.sql()
			if err != nil {
				return err
			}
			sql := "BACKUP " + of + " TO STORAGE " + sqltext.String(args[0]) + at
			switch {
			case incremental && continuous:
				return usageError{errors.New(
					"--incremental and --continuous cannot be used together")}
			case incremental:
				sql += " INCREMENTAL"
			case continuous:
				sql += " CONTINUOUS"
			}
			return f.job(cmd.Context(), sql)
		},
	}
	f.addLogin(cmd)
	s.add(cmd)
	cmd.Flags().BoolVar(&incremental, "incremental", false,
		"back up only changes since the last backup")
	cmd.Flags().BoolVar(&continuous, "continuous", false,
		"take a full backup, then back up each change as it happens")
	return cmd
}

// restoreCommand returns the command that restores.
func restoreCommand(started *bool) *cobra.Command {
	var f flags
	var s scope
	var table, as, until string
	var verify, withDropped bool
	cmd := &cobra.Command{
		Use:   "restore STORAGE",
		Short: "restore from backups in one of the server's storages",
		Long: "Restores the latest state in the backups, or the state at a point in time. A\n" +
			"namespace is restored only if none with that name exists; use --as to restore it\n" +
			"under another name. Restoring a user or group replaces their data, and saves the\n" +
			"replaced data as an export. --path is required if another path has a newer\n" +
			"backup than the default one. --table brings back a dropped or truncated table\n" +
			"as it was just before, and never replaces one that has rows.",
		Example: "  kalam restore archive\n  kalam restore archive --namespace chat --as chat_before " +
			"--until '2026-07-01 12:00'\n  kalam restore archive --for alice\n" +
			"  kalam restore archive --table chat.messages\n  kalam restore archive --verify",
		Args:   usageArgs,
		PreRun: func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, args []string) error {
			of, at, err := s.sql()
			if err != nil {
				return err
			}
			switch {
			case table != "" && s.owner != "":
				return usageError{errors.New("--table and --for cannot be used together")}
			case table != "":
				if of = "TABLE " + s.tableName(table); as != "" {
					of += " AS " + s.tableName(as)
				}
			case as != "" && s.namespace == "":
				return usageError{errors.New("--as requires --namespace or --table")}
			case as != "":
				of += " AS " + sqltext.Ident(as)
			}
			sql := "RESTORE " + of + " FROM STORAGE " + sqltext.String(args[0]) + at
			if until != "" {
				sql += " UNTIL " + sqltext.String(until)
			}
			if withDropped {
				sql += " WITH DROPPED USERS"
			}
			if verify {
				sql += " VERIFY ONLY"
			}
			return f.job(cmd.Context(), sql)
		},
	}
	f.addLogin(cmd)
	s.add(cmd)
	cmd.Flags().StringVar(&table, "table", "", "only this table, as namespace.table")
	cmd.Flags().StringVar(&as, "as", "", "restore the namespace or table under this name")
	cmd.Flags().StringVar(&until, "until", "", "point in time to restore, in UTC or with an offset")
	cmd.Flags().BoolVar(&withDropped, "with-dropped-users", false,
		"give the data of dropped users to the accounts that have their ids now")
	cmd.Flags().BoolVar(&verify, "verify", false,
		"test the restore and compare, without changing anything")
	return cmd
}

// job runs a statement that starts a job, and waits for the job.
func (f *flags) job(ctx context.Context, sql string) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	c, err := f.client(ctx)
	if err != nil {
		return err
	}
	defer c.Close() // it has no subscriptions
	rs, err := c.Do(ctx, client.Request{SQL: sql})
	if err != nil {
		return err
	}
	id, err := rs.Results[0].Rows[0].String("job_id")
	if err != nil {
		return err
	}
	message, err := c.Wait(ctx, id)
	if err == nil {
		fmt.Fprintln(os.Stdout, message)
	}
	return err
}
