// Command kalam is the shell of KalamDB: SQL at a prompt, from an argument, a
// file or standard input.
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Exit codes.
const (
	exitDone      = 0
	exitStatement = 1 // a statement failed
	exitUsage     = 2
	exitConnect   = 3 // no server, or no way to log in
)

func main() { os.Exit(run(os.Args[1:])) }

// usageError is a mistake in the command line or in a file of settings.
type usageError struct{ error }

// reported is an error that has been printed.
type reported struct{ error }

// Unwrap implements errors.Unwrap.
func (r reported) Unwrap() error { return r.error }

// showHelp is what a command does that only has others below it. A name that it does not
// know is a mistake.
func showHelp(cmd *cobra.Command, _ []string) error { return cmd.Help() }

func run(args []string) int {
	var f flags
	cmd := &cobra.Command{
		Use:   "kalam",
		Short: "SQL shell for KalamDB",
		Long: "SQL shell for KalamDB. Without -c or -f, it reads statements from standard\n" +
			"input, and shows a prompt if that is a terminal.\n\n" +
			"The password comes from --password-file, KALAM_PASSWORD, an earlier login or\n" +
			"a prompt. If the server runs on this machine, kalam finds root's generated\n" +
			"password automatically.\n" +
			"Exit codes: 0 success, 1 statement failed, 2 usage error, 3 cannot connect.",
		Example:       `  kalam -u alice -c "SELECT * FROM chat.messages" --format json`,
		Version:       build(),
		Args:          cobra.NoArgs,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.start(cmd.Context())
		},
	}
	f.add(cmd)
	cmd.SetArgs(args)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	started := false
	cmd.AddCommand(testServerCommand(&started))
	cmd.AddCommand(verifyCommand(&started), clusterCommand(&started), manCommand())
	cmd.AddCommand(devCommand(&started))
	cmd.AddCommand(schemaCommand(&started), importCommand(&started), filesCommand(&started))
	cmd.AddCommand(exportCommand(&started), openCommand(&started), receiptCommand(&started))
	cmd.AddCommand(backupCommand(&started), restoreCommand(&started), dumpCommand(&started))
	cmd.AddCommand(flowsCommand(&started), doctorCommand(&started), benchCommand(&started))
	cmd.AddCommand(initCommand(&started), migrateCommand(&started), mcpCommand(&started))
	cmd.PreRun = func(*cobra.Command, []string) { started = true }
	called, err := cmd.ExecuteContextC(ctx)
	if err != nil && !started {
		err = usageError{err}
	}
	return exitCode(called.CommandPath(), err)
}

// exitCode prints an error of a command that was not printed yet, and tells what to exit
// with.
func exitCode(command string, err error) int {
	var usage usageError
	var done reported
	switch {
	case err == nil:
		return exitDone
	case errors.As(err, &usage):
		fmt.Fprintf(os.Stderr, "kalam: %s; see %s --help\n", message(usage.error), command)
		return exitUsage
	case !errors.As(err, &done):
		fmt.Fprintln(os.Stderr, shell.Explain(err, ""))
	}
	if distrusted := new(tls.CertificateVerificationError); errors.As(err, &distrusted) {
		fmt.Fprintln(os.Stderr,
			"use the host name in the server's certificate; for a private CA, pass its "+
				"certificate with --ca")
		return exitConnect
	}
	if errors.Is(err, http.ErrSchemeMismatch) || errors.Is(err, client.ErrNoAPI) {
		return exitConnect // a server answered, and the message says what to change
	}
	if errors.Is(err, client.ErrUnreachable) {
		fmt.Fprintln(os.Stderr,
			"start a server with kalamdb-server, or connect to another one with --url")
		return exitConnect
	}
	if fault.Is(err, fault.AccountSuspended) {
		fmt.Fprintln(os.Stderr, "a dba can end the suspension with ALTER USER 'name' ACCOUNT UNLOCK")
		return exitConnect
	}
	if refused(err) || fault.Is(err, fault.MFARequired) {
		return exitConnect
	}
	return exitStatement
}

func message(err error) string {
	var f *fault.Error
	if errors.As(err, &f) {
		return f.Message
	}
	return err.Error()
}

// refused reports whether the server did not let the user in.
func refused(err error) bool {
	return slices.Contains([]fault.Code{fault.AuthRequired, fault.InvalidCredentials,
		fault.TokenExpired, fault.AccountLocked}, fault.CodeOf(err))
}

// start runs the shell as the flags say.
func (f *flags) start(ctx context.Context) error {
	home, err := openHome()
	if err != nil {
		return usageError{err}
	}
	if err := f.settle(home); err != nil {
		return usageError{err}
	}
	format, err := shell.ParseFormat(f.format)
	if err != nil {
		return usageError{err}
	}
	f.files = slices.DeleteFunc(f.files, func(name string) bool { return name == "" })
	if len(f.commands) > 0 && len(f.files) > 0 {
		return usageError{errors.New("-c and -f cannot be used together")}
	}
	scripted := len(f.commands) > 0 || len(f.files) > 0
	if !scripted && len(f.params) > 0 {
		return usageError{errors.New(`--param requires -c or -f; at the prompt, use \bind`)}
	}
	var scripts []shell.Script
	for i, sql := range f.commands {
		scripts = append(scripts, shell.Script{Name: fmt.Sprintf("-c number %d", i+1),
			Lines: shell.NewText(strings.NewReader(sql), nil)})
	}
	for _, name := range f.files { // open all of them before any statement runs
		file := os.Stdin
		if name == "-" {
			name = "standard input"
		} else {
			if file, err = openScript(name); err != nil {
				return usageError{err}
			}
			defer file.Close() // it was only read
		}
		lines, err := scriptLines(name, file)
		if err != nil {
			return err
		}
		scripts = append(scripts, shell.Script{Name: name, Lines: lines})
	}
	who, err := f.identity(home)
	if err != nil {
		return usageError{err}
	}
	o := shell.Options{Connect: who.connect, Target: shell.Target{URL: f.url, As: f.as},
		User: f.user, Out: os.Stdout, Err: os.Stderr, Group: f.group, Format: format, Timing: f.timing,
		Label: f.label, DryRun: f.dryRun,
		Import:  f.atPrompt(home),
		Width:   terminalWidth,
		Spinner: term.IsTerminal(int(os.Stderr.Fd()))}
	if !scripted && term.IsTerminal(int(os.Stdin.Fd())) {
		return interactive(ctx, home, o)
	}
	for _, p := range f.params {
		o.Params = append(o.Params, p)
	}
	o.Lines, o.Scripts = shell.NewText(os.Stdin, nil), scripts
	if !scripted {
		if o.Lines, err = scriptLines("standard input", os.Stdin); err != nil {
			return err
		}
	}
	return session(ctx, shell.New(o))
}

// terminalWidth returns the width of standard output, or 0 if it is not a terminal.
func terminalWidth() int {
	width, _, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// session runs a shell to its end.
func session(ctx context.Context, sh *shell.Shell) error {
	err := sh.Run(ctx)
	if cerr := sh.Close(); err == nil {
		return cerr
	}
	return reported{err}
}

// interactive runs a shell at a prompt.
func interactive(ctx context.Context, home *home, o shell.Options) error {
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	defer signal.Stop(interrupts)
	o.Interactive, o.Interrupts = true, interrupts
	fmt.Fprintf(os.Stderr, "kalam %s; type \\? for help, \\q to quit\n", release())
	if os.Getenv("TERM") == "dumb" || !term.IsTerminal(int(os.Stdout.Fd())) {
		o.Lines = shell.NewText(os.Stdin, os.Stderr)
		return session(ctx, shell.New(o))
	}
	history, err := shell.OpenHistory(home.path("history"))
	if err != nil {
		fmt.Fprintln(os.Stderr, shell.Explain(err, ""))
	}
	terminal, err := shell.NewTerminal(history)
	if err != nil {
		return err
	}
	defer terminal.Close() // nothing is left to be lost
	defer context.AfterFunc(ctx, func() { _ = terminal.Close() })()
	o.Lines, o.Out, o.Err = terminal, terminal, terminal
	sh := shell.New(o)
	terminal.Complete(sh.Complete)
	return session(ctx, sh)
}
