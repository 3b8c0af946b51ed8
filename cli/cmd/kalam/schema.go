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
		Short: "generate TypeScript types for tables, views and procedures, for @kalamdb/client",
		Long: "Generates two interfaces for each table: one for its rows and one for new rows. It\n" +
			"also generates Database and Schema, for Kysely, Procedures, and the constant\n" +
			"schema, for the offline client. BIGINT and DECIMAL are strings, because the client\n" +
			"returns them that way.",
		Example: "  kalam schema ts --namespace chat --out chat.ts",
		Args:    cobra.NoArgs,
		PreRun:  func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := login.typeScript(cmd.Context(), namespace)
			if err != nil {
				return err
			}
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

// typeScript generates the types of a namespace as the user of the flags.
func (f *flags) typeScript(ctx context.Context, namespace string) (string, error) {
	home, err := openHome()
	if err != nil {
		return "", usageError{err}
	}
	if err := f.settle(home); err != nil {
		return "", usageError{err}
	}
	who, err := f.identity(home)
	if err != nil {
		return "", usageError{err}
	}
	c, err := who.connect(ctx, shell.Target{URL: f.url})
	if err != nil {
		return "", err
	}
	defer c.Close() // it has no subscriptions
	return schema.TypeScriptModule(ctx, c, namespace)
}
