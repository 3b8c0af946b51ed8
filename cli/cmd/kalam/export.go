package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// exportCommand returns the command that takes all that a user has out of a server. started is set
// once its command line was understood.
func exportCommand(started *bool) *cobra.Command {
	var f flags
	var of string
	var force bool
	cmd := &cobra.Command{
		Use:   "export [FILE]",
		Short: "export all data of a user or group to a zip file",
		Long: "Writes the rows of all tables, and all files, to FILE. The default name is made\n" +
			"from the user and the date; use - for standard output. Query the export with\n" +
			"kalam open, or load it into a server with kalam import.",
		Example: "  kalam export -u alice\n  kalam export --for alice alice.zip",
		Args:    usageArgs,
		PreRun:  func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt)
			defer stop()
			to := ""
			if len(args) > 0 {
				to = args[0]
			}
			return f.export(ctx, of, to, force)
		},
	}
	f.addLogin(cmd)
	f.addOwner(cmd)
	cmd.Flags().StringVar(&of, "for", "", "user or group to export, if you have permission")
	cmd.Flags().BoolVarP(&force, "force", "f", false, "overwrite an existing file")
	return cmd
}

// client returns a client that is logged in as the flags say.
func (f *flags) client(ctx context.Context) (*client.Client, error) {
	home, err := openHome()
	if err == nil {
		err = f.settle(home)
	}
	if err != nil {
		return nil, usageError{err}
	}
	who, err := f.identity(home)
	if err != nil {
		return nil, usageError{err}
	}
	return who.connect(ctx, shell.Target{URL: f.url, As: f.as})
}

// tableAndFileOrExport checks the arguments of import. A single one must name a file; otherwise it
// is more likely a table whose file was forgotten.
func tableAndFileOrExport(_ *cobra.Command, args []string) error {
	if len(args) == 1 {
		if _, err := os.Stat(args[0]); err == nil || strings.HasSuffix(args[0], ".zip") {
			return nil
		}
	}
	return checkArgs(args, "TABLE", "FILE")
}

// importExport loads an export into the server, as data of the user or group that the flags name.
func (f *flags) importExport(ctx context.Context, name string) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	if _, err := readExport(name); err != nil {
		return usageError{fmt.Errorf("%w; to import another kind of file, run kalam import TABLE FILE",
			err)}
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close() // it is only read
	c, err := f.client(ctx)
	if err != nil {
		return err
	}
	defer c.Close() // it has no subscriptions
	message, err := sendExport(ctx, c, file, f.group)
	if err == nil {
		fmt.Fprintln(os.Stderr, "imported", message)
	}
	return err
}

// sendExport imports a file as the data of the client's user, or of a group.
func sendExport(ctx context.Context, c *client.Client, file *os.File, group string) (
	string, error,
) {
	info, err := file.Stat()
	if err != nil {
		return "", err
	}
	return c.ImportFrom(ctx, file, info.Size(), client.ExportOptions{Group: group})
}

func (f *flags) export(ctx context.Context, of, to string, force bool) (err error) {
	c, err := f.client(ctx)
	if err != nil {
		return err
	}
	defer c.Close() // it has no subscriptions
	if to == "" {
		name := f.user
		for _, other := range []string{f.as, f.group, of} {
			if other != "" {
				name = other
			}
		}
		to = shell.ExportName(name)
	}
	if _, err := os.Lstat(to); err == nil && !force && to != "-" {
		return usageError{fmt.Errorf(
			"%s already exists; choose another file name, or use --force to overwrite it", to)}
	}
	o := client.ExportOptions{For: of, Group: f.group}
	if to == "-" {
		from, err := c.Export(ctx, o)
		if err != nil {
			return err
		}
		defer from.Close() // it was read to its end, or in vain
		_, err = io.Copy(os.Stdout, from)
		return err
	}
	size, err := shell.SaveExport(ctx, c, o, to)
	if err == nil {
		fmt.Fprintf(os.Stderr, "exported %s to %s\n", units.Count(size, "byte"), to)
	}
	return err
}
