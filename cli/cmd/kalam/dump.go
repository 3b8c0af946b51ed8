package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/internal/dump"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// dumpCommand returns the command that writes a namespace as SQL. started is set once its command
// line was understood.
func dumpCommand(started *bool) *cobra.Command {
	var login flags
	var out string
	o := dump.Options{Out: os.Stdout, Notes: os.Stderr}
	cmd := &cobra.Command{
		Use:   "dump NAMESPACE",
		Short: "write a namespace's schema and all owners' rows as SQL",
		Long: "Writes SQL that kalam -f loads into a server without that namespace. With --mysql,\n" +
			"it writes plain tables with the column _owner for MySQL 8.4. It needs the role dba.\n\n" +
			"A dump has the rows of one snapshot, but no accounts or files; it lists what it\n" +
			"leaves out. For a complete copy, use kalam backup.",
		Example: "  kalam dump app --out app.sql\n  kalam dump app --mysql --out mysql.sql",
		Args:    usageArgs,
		PreRun:  func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			if o.Client, err = login.client(ctx); err != nil {
				return err
			}
			defer o.Client.Close() // it has no subscriptions
			o.Namespace = args[0]
			report, err := dumpTo(ctx, out, o)
			if err == nil {
				fmt.Fprintf(os.Stderr, "dumped %s of %s\n", units.Count(report.Rows, "row"),
					units.Count(report.Tables, "table"))
			}
			return err
		},
	}
	login.addLogin(cmd)
	cmd.Flags().BoolVar(&o.MySQL, "mysql", false, "write plain tables with an owner column, for MySQL")
	cmd.Flags().StringVar(&out, "out", "",
		"file to create or replace once the dump is complete (default standard output)")
	return cmd
}

// dumpTo writes a dump to a file, or to o.Out if path is "" or "-".
func dumpTo(ctx context.Context, path string, o dump.Options) (dump.Report, error) {
	if path == "" || path == "-" {
		return dump.Write(ctx, o)
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return dump.Report{}, usageError{fmt.Errorf("%s is not a regular file; omit --out to "+
			"write to standard output", path)}
	}
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.partial")
	if err != nil {
		return dump.Report{}, usageError{err}
	}
	o.Out = file
	report, err := dump.Write(ctx, o)
	if err = errors.Join(err, file.Sync(), file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		err = errors.Join(err, os.Remove(file.Name()))
	}
	return report, err
}
