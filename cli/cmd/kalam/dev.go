package main

import (
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kalamdb/kalamdb-go/cli/internal/dev"
)

// devCommand returns the command that runs a project. started is set once its command line was
// understood.
func devCommand(started *bool) *cobra.Command {
	o := dev.Options{Out: os.Stdout}
	cmd := &cobra.Command{
		Use:   "dev [DIR]",
		Short: "run a project's server and app, and apply schema.sql on each save",
		Long: "Starts a server for the project in DIR (default: the current directory), with its data\n" +
			"in .kalam/dev. It applies schema.sql, and on a new database seed.sql. If there is a\n" +
			"package.json, it also writes the TypeScript types and runs the dev script.\n\n" +
			"Each save of schema.sql is applied completely or not at all, and keeps the rows. It asks\n" +
			"before it drops data, and whether a change is a rename.",
		Example: "  kalam dev my-app\n  kalam dev --reset\n  kalam dev --lan",
		Args:    usageArgs,
		PreRun:  func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.Port < 0 || o.Port > 65535 {
				return usageError{fmt.Errorf("--port must be from 1 to 65535, not %d", o.Port)}
			}
			if o.LAN == dev.FindLAN && len(args) > 0 && net.ParseIP(args[0]) != nil {
				return usageError{fmt.Errorf("write the address as --lan=%s", args[0])}
			}
			if o.Project, err = filepath.Abs(filepath.Join(args...)); err != nil {
				return err
			}
			if term.IsTerminal(int(os.Stdin.Fd())) {
				o.Terminal = os.Stdin
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGQUIT)
			defer stop()
			return dev.Run(ctx, o)
		},
	}
	set := cmd.Flags()
	set.BoolVar(&o.Reset, "reset", false, "delete the data in .kalam/dev first")
	set.IntVar(&o.Port, "port", 0, "port of the server (default server.port, or the next free one)")
	set.StringVar(&o.LAN, "lan", "",
		"let phones reach the database at this machine's private address, or at --lan=`ADDRESS`")
	set.Lookup("lan").NoOptDefVal = dev.FindLAN
	set.StringVar(&o.Types, "types", "",
		"file for the types, relative to DIR; a .dart file gets Dart (default src/schema.ts)")
	set.BoolVar(&o.NoApp, "no-app", false, "do not install packages or run the dev script")
	return cmd
}

// devURL returns the address of the kalam dev that runs for the current folder, or "".
func devURL() string {
	dir, err := os.Getwd()
	if err != nil {
		return "" // a deleted folder is in no project
	}
	return dev.RunningURL(dir)
}
