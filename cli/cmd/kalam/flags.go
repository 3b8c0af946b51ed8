package main

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/system"
)

// urlVariable is the environment variable that may have the address of the server.
const urlVariable = "KALAM_URL"

// flags are what the command line says, filled up from the settings.
type flags struct {
	user, url           string
	as, group           string
	token, passwordFile string
	code                string
	ca                  string
	commands, files     []string
	format              string
	timing              bool
	params              []string
	label               string
	dryRun              bool
	// ownServer is set if this command started the server. The password in the environment and the
	// authorities in the settings are then meant for another server.
	ownServer bool
}

// addLogin adds the flags that say which server and who.
func (f *flags) addLogin(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringVarP(&f.user, "user", "u", "", "user to log in as (default "+system.RootUser+")")
	set.StringVar(&f.url, "url", "", "address of the server (default "+urlVariable+", or "+
		client.DefaultURL+")")
	set.StringVar(&f.token, "token", "", "access token to use instead of logging in")
	set.StringVar(&f.passwordFile, "password-file", "", "file to read the password from")
	set.StringVar(&f.code, "code", "", "TOTP or recovery code, if the account has a second factor")
	set.StringVar(&f.ca, "ca", "", "file with CA certificates to trust for HTTPS")
}

// addOwner adds the flags that say whose rows are meant.
func (f *flags) addOwner(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.as, "as", "", "user to act for, if your role allows it")
	cmd.Flags().StringVar(&f.group, "group", "", "group whose rows plain table names refer to")
}

func (f *flags) add(cmd *cobra.Command) {
	f.addLogin(cmd)
	f.addOwner(cmd)
	f.addCommand(cmd)
	set := cmd.Flags()
	set.StringArrayVarP(&f.files, "file", "f", nil,
		"run the statements in a file (- for standard input) and exit; repeatable")
	set.StringArrayVar(&f.params, "param", nil,
		"text value for $1 in the statements; repeat for $2 and so on")
	set.StringVar(&f.label, "label", "", "label for the changes, by which they can be undone")
	set.BoolVar(&f.dryRun, "dry-run", false,
		"show what each statement or transaction would change, and commit nothing")
	f.addFormat(cmd)
	set.BoolVar(&f.timing, "timing", false, "show how long statements take")
}

// addCommand adds the flag that gives statements to run.
func (f *flags) addCommand(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&f.commands, "command", "c", nil,
		"run these statements and exit; repeatable")
}

// addFormat adds the flag that says how rows are written.
func (f *flags) addFormat(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.format, "format", "",
		"output format: table (default), json, ndjson, csv, or csv-safe for spreadsheets")
	// Registering fails for an unknown flag alone.
	_ = cmd.RegisterFlagCompletionFunc("format", cobra.FixedCompletions([]string{
		string(shell.Table), string(shell.JSON), string(shell.NDJSON), string(shell.CSV),
		string(shell.SafeCSV),
	}, cobra.ShellCompDirectiveNoFileComp))
}

// settle fills what was not given from the settings, and the defaults.
func (f *flags) settle(h *home) error {
	s, err := h.settings()
	if err != nil {
		return fmt.Errorf("read %s: %w", h.path(settingsFile), err)
	}
	f.user = cmp.Or(f.user, s.User, system.RootUser)
	f.url = cmp.Or(f.url, os.Getenv(urlVariable), s.URL, devURL(), client.DefaultURL)
	if !f.ownServer {
		f.ca = cmp.Or(f.ca, s.CA)
	}
	f.format = cmp.Or(f.format, s.Format, string(shell.Table))
	f.timing = f.timing || s.Timing
	return nil
}
