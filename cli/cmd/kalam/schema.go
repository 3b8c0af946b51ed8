package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/schema"
	"github.com/kalamdb/kalamdb-go/cli/shell"
)

// schemaCommand returns the command that writes a server's tables as types of programming
// languages. started is set once its command line was understood.
func schemaCommand(started *bool) *cobra.Command {
	var login flags
	var namespace, out string
	ts := &cobra.Command{
		Use:   "ts",
		Short: "generate TypeScript types for tables, for use with @kalamdb/client",
		Long: "Generates two interfaces for each table: one for its rows and one for new rows. BIGINT\n" +
			"and DECIMAL are strings, because the client returns them that way.",
		Example: "  kalam schema ts --namespace chat --out chat.ts",
		Args:    cobra.NoArgs,
		PreRun:  func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, _ []string) error {
			tables, err := login.tables(cmd.Context(), namespace)
			if err != nil {
				return err
			}
			text := schema.TypeScript(tables, namespace == "")
			if out == "" {
				_, err = fmt.Print(text)
				return err
			}
			return os.WriteFile(out, []byte(text), 0o644)
		},
	}
	login.addLogin(ts)
	ts.Flags().StringVar(&namespace, "namespace", "",
		"only tables in this namespace; if omitted, type names start with the namespace")
	ts.Flags().StringVar(&out, "out", "", "file to write (default standard output)")
	cmd := &cobra.Command{Use: "schema", Short: "generate types from a server's tables",
		Args: cobra.NoArgs, RunE: showHelp}
	cmd.AddCommand(ts)
	return cmd
}

// tables reads the tables of a namespace as the user of the flags.
func (f *flags) tables(ctx context.Context, namespace string) ([]schema.Table, error) {
	home, err := openHome()
	if err != nil {
		return nil, usageError{err}
	}
	if err := f.settle(home); err != nil {
		return nil, usageError{err}
	}
	who, err := f.identity(home)
	if err != nil {
		return nil, usageError{err}
	}
	c, err := who.connect(ctx, shell.Target{URL: f.url})
	if err != nil {
		return nil, err
	}
	defer c.Close() // it has no subscriptions
	return schema.Read(ctx, c, namespace)
}
