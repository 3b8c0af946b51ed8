package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/internal/dev"
	"github.com/kalamdb/kalamdb-go/cli/internal/localserver"
	"github.com/kalamdb/kalamdb-go/cli/internal/migrate"
	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
)

// testServerCommand returns the command that startTestServer of @kalamdb/client/testing runs.
func testServerCommand(started *bool) *cobra.Command {
	var seed bool
	cmd := &cobra.Command{
		Use:    "test-server DIRECTORY",
		Short:  "run a temporary server with a project's schema.sql until standard input ends",
		Args:   cobra.ExactArgs(1),
		Hidden: true,
		PreRun: func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, args []string) error {
			return runTestServer(cmd.Context(), args[0], seed)
		},
	}
	cmd.Flags().BoolVar(&seed, "seed", false, "also run seed.sql")
	return cmd
}

// runTestServer prints one line of JSON when the server is ready. Released clients read its fields.
func runTestServer(ctx context.Context, project string, seed bool) (err error) {
	text, err := readTestScript(project, "schema.sql")
	if err != nil {
		return err
	}
	server, err := localserver.Temporary(ctx, project)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	loaded, err := schemadiff.Load(ctx, server.Root, "schema.sql", text)
	if err == nil && seed {
		err = seedTestServer(ctx, server, project)
	}
	if err != nil {
		return err
	}
	err = json.NewEncoder(os.Stdout).Encode(map[string]any{
		"url": server.URL, "password": server.Password, "namespaces": loaded.Namespaces()})
	if err != nil {
		return err
	}
	inputEnded := make(chan error, 1)
	go func() { // a read of standard input can't be interrupted, so this may end with the process
		_, err := io.Copy(io.Discard, os.Stdin)
		inputEnded <- err
	}()
	select {
	case err = <-inputEnded:
	case <-ctx.Done():
	case <-server.Done():
		err = errors.New("kalamdb-server stopped before the end of the tests")
	}
	return err
}

func readTestScript(project, name string) (string, error) {
	data, err := os.ReadFile(filepath.Join(project, name))
	if err != nil {
		return "", fmt.Errorf("%w; set the option project to the folder with %s", err, name)
	}
	return migrate.Decode(name, data)
}

func seedTestServer(ctx context.Context, server *localserver.Server, project string) error {
	text, err := readTestScript(project, "seed.sql")
	if err != nil {
		return err
	}
	_, err = dev.RunSeed(ctx, server, text)
	return err
}
