package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/internal/mcpbridge"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// tokenVariable may hold the token for kalam mcp, which keeps it out of the list of processes.
const tokenVariable = "KALAM_TOKEN"

// mcpCommand returns the command that serves MCP on standard input and output. started is set once
// its command line was understood.
func mcpCommand(started *bool) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "mcp",
		Short: "serve the Model Context Protocol on standard input and output",
		Long: "Connects an MCP client, such as an AI assistant, to a server. The client gets the\n" +
			"rights of the user who logs in, and can only read unless the server has mcp.writes.\n" +
			"Put a token or an API key in " + tokenVariable + ", or log in as with the shell.\n" +
			"Without a token or a user, that is root, who can read every user's rows.",
		Example: "  " + tokenVariable + "=kalam_... kalam mcp --url https://db.example.com",
		Args:    cobra.NoArgs,
		PreRun:  func(*cobra.Command, []string) { *started = true },
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.serveMCP(cmd.Context()) },
	}
	f.addLogin(cmd)
	f.addOwner(cmd)
	cmd.Flags().Lookup("as").Hidden = true // it exists only to be refused with advice
	return cmd
}

func (f *flags) serveMCP(ctx context.Context) error {
	if f.as != "" {
		// Running as that user instead would hide the real caller from the audit log, and let a
		// service change the user's password.
		return usageError{fmt.Errorf("--as would not limit the client to the rights of %q; "+
			"put that user's token or API key in %s, or log in with --user", f.as, tokenVariable)}
	}
	// A read from standard input can't be interrupted, and there is nothing to clean up.
	signal.Reset(syscall.SIGTERM, syscall.SIGHUP)
	home, err := openHome()
	if err != nil {
		return usageError{err}
	}
	if f.user == "" && f.passwordFile == "" {
		f.token = cmp.Or(f.token, os.Getenv(tokenVariable))
	}
	anonymous := f.user == "" && f.token == ""
	if err := f.settle(home); err != nil {
		return usageError{err}
	}
	if anonymous && f.user == system.RootUser {
		fmt.Fprintln(os.Stderr, "warning: logging in as root, who can read every user's rows; "+
			"set "+tokenVariable+" or --user to give the client less access")
	}
	who, err := f.identity(home)
	if err != nil {
		return usageError{err}
	}
	c, err := who.connect(ctx, shell.Target{URL: f.url})
	if err != nil {
		return err
	}
	defer c.Close() // it has no subscriptions

	token, err := c.AccessToken(ctx, "")
	if err != nil {
		return err
	}
	header := make(http.Header)
	// A development server gives the named user's own role; see identity.trusted.
	if token == "" && f.user != "" && f.user != system.RootUser {
		header.Set(wire.HeaderUserID, f.user)
	}
	if f.group != "" {
		header.Set(wire.HeaderGroupID, f.group)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: who.roots}
	return mcpbridge.Run(ctx, os.Stdin, os.Stdout, mcpbridge.Options{
		Endpoint: c.URL() + "/mcp", Client: &http.Client{Transport: transport}, Header: header,
		Token: c.AccessToken,
	})
}
