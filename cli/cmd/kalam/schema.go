package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/typegen"
	"github.com/kalamdb/kalamdb-go/cli/shell"
)

// schemaCommand returns the command that writes a server's tables as types of programming
// languages. started is set once its command line was understood.
func schemaCommand(started *bool) *cobra.Command {
	cmd := &cobra.Command{Use: "schema", Short: "generate types from a server's tables",
		Args: cobra.NoArgs, RunE: showHelp}
	cmd.AddCommand(generatorCommand(started, typegen.TypeScriptModule, &cobra.Command{
		Use:   "ts",
		Short: "generate TypeScript types for tables, views and procedures, for @kalamdb/client",
		Long: "Generates two interfaces for each table: one for its rows and one for new rows. It\n" +
			"also generates Database and Schema, for Kysely, Procedures, and the constant\n" +
			"schema, for the offline client. BIGINT and DECIMAL are strings, because the client\n" +
			"returns them that way.",
		Example: "  kalam schema ts --namespace chat --out chat.ts",
	}))
	cmd.AddCommand(generatorCommand(started, typegen.DartLibrary, &cobra.Command{
		Use:   "dart",
		Short: "generate Dart classes for the rows of tables, views and procedures",
		Long: "Generates an immutable class for the rows of each table, view and procedure, such as\n" +
			"MessagesRow. Its constructor fromRow takes a row from package:kalamdb. Each ENUM\n" +
			"column gets a type with a constant for each label.",
		Example: "  kalam schema dart --namespace chat --out lib/chat.dart",
	}))
	return cmd
}

// generator returns source code for a namespace, or for all of them.
type generator func(ctx context.Context, c *client.Client, namespace string) (string, error)

// generatorCommand adds the flags and the action that all languages share to cmd.
func generatorCommand(started *bool, generate generator, cmd *cobra.Command) *cobra.Command {
	var login flags
	var namespace, out string
	cmd.Args = cobra.NoArgs
	cmd.PreRun = func(*cobra.Command, []string) { *started = true }
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		text, err := login.generateTypes(cmd.Context(), generate, namespace)
		if err != nil {
			return err
		}
		if out == "" {
			_, err = fmt.Print(text)
			return err
		}
		if err := os.MkdirAll(filepath.Dir(out), 0o755); err != nil {
			return err
		}
		return os.WriteFile(out, []byte(text), 0o644)
	}
	login.addLogin(cmd)
	cmd.Flags().StringVar(&namespace, "namespace", "",
		"only tables in this namespace; if omitted, type names start with the namespace")
	cmd.Flags().StringVar(&out, "out", "", "file to write (default standard output)")
	return cmd
}

// generateTypes generates the types of a namespace as the user of the flags.
func (f *flags) generateTypes(
	ctx context.Context, generate generator, namespace string,
) (string, error) {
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
	return generate(ctx, c, namespace)
}
