package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kalamdb/kalamdb-go/cli/importer"
	"github.com/kalamdb/kalamdb-go/cli/importer/chats"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// importsFolder is the folder of the home in which unfinished imports are noted.
const importsFolder = "imports"

// importFlags are the command line of import.
type importFlags struct {
	login     flags
	o         importer.Options
	format    string
	service   importer.Format // whose export it is, "" to find it out
	separator string
	columns   []string
	null      string
}

// importCommand returns the command that brings files into tables. started is set once its
// command line was understood.
func importCommand(started *bool) *cobra.Command {
	i := &importFlags{}
	cmd := &cobra.Command{
		Use:   "import [TABLE] FILE",
		Short: "import data files, or ChatGPT and Slack chats, into tables",
		Long: "Reads CSV (from a spreadsheet or written by hand), JSON objects and Parquet; use -\n" +
			"for standard input. All rows are checked before any is sent. If an import is\n" +
			"interrupted, repeat the command to resume it without duplicating rows.\n\n" +
			"A ChatGPT or Slack export, as a zip file or a directory, is imported into the tables\n" +
			"of the team-chat example. Each conversation becomes a group.\n\n" +
			"Without TABLE, FILE is a zip file from kalam export, whose tables and files are loaded.",
		Example: "  kalam import chat.messages messages.csv --as alice\n" +
			"  zcat events.ndjson.gz | kalam import app.events - --format ndjson\n" +
			"  kalam import chat.messages chatgpt-export.zip --as alice\n" +
			"  kalam import app.notes notes.csv --owner-column user_id\n" +
			"  kalam import app.notes --from-table old.notes --owner-column user_id\n" +
			"  kalam import alice-2026-12-20.zip -u alice",
		Args: func(cmd *cobra.Command, args []string) error {
			if i.o.FromTable != "" {
				return checkArgs(args, "TABLE")
			}
			if i.o.OwnerColumn != "" {
				return checkArgs(args, "TABLE", "FILE")
			}
			return tableAndFileOrExport(cmd, args)
		},
		PreRun: func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, args []string) error {
			if i.o.FromTable != "" {
				i.o.Table = args[0]
				return i.run(cmd.Context())
			}
			if len(args) == 1 {
				return i.login.importExport(cmd.Context(), args[0])
			}
			i.o.Table, i.o.File = args[0], args[1]
			if cmd.Flags().Changed("null") {
				i.o.Null = &i.null
			}
			return i.run(cmd.Context())
		},
	}
	i.login.addLogin(cmd)
	i.login.addOwner(cmd)
	i.addReading(cmd)
	set := cmd.Flags()
	set.StringVar(&i.o.SkipErrors, "skip-errors", "",
		"skip invalid rows and write them to this file")
	set.StringVar(&i.o.OwnerColumn, "owner-column", "",
		"give each row to the user or group that this field names; needs the role service or dba")
	set.BoolVar(&i.o.DistinctOwners, "distinct-owners", false,
		"confirm that owners such as carol and Carol are different users or groups")
	set.StringVar(&i.o.FromTable, "from-table", "", "import your rows of this table instead of a file")
	set.BoolVar(&i.o.SkipExisting, "skip-existing", false,
		"skip rows whose key is already in the table")
	set.Int64Var(&i.o.From, "from", 0, "start at this row (the first is 1), ignoring earlier progress")
	cmd.MarkFlagsMutuallyExclusive("owner-column", "as")
	cmd.MarkFlagsMutuallyExclusive("from-table", "format")
	return cmd
}

// addReading adds the flags that say how a file is written.
func (i *importFlags) addReading(cmd *cobra.Command) {
	set := cmd.Flags()
	for _, choice := range []struct {
		to         *string
		name, what string
		values     []string
	}{
		{&i.format, "format", "csv, ndjson, parquet, chatgpt or slack (detected by default)",
			[]string{string(importer.CSV), string(importer.NDJSON), string(importer.Parquet),
				string(chats.ChatGPT), string(chats.Slack)}},
		{&i.o.Decimal, "decimal", "decimal separator: point or comma", []string{"point", "comma"}},
		{&i.o.Dates, "dates", "field order in dates such as 03/04/2026: dmy, mdy or ymd",
			[]string{"dmy", "mdy", "ymd"}},
	} {
		set.StringVar(choice.to, choice.name, "", choice.what)
		// Registering fails for an unknown flag alone.
		_ = cmd.RegisterFlagCompletionFunc(choice.name,
			cobra.FixedCompletions(choice.values, cobra.ShellCompDirectiveNoFileComp))
	}
	set.StringVar(&i.o.Encoding, "encoding", "", "encoding of the file, such as windows-1250")
	set.StringVar(&i.separator, "separator", "", `character between values, \t for a tab`)
	set.StringSliceVar(&i.o.Header, "header", nil,
		"column names for a file without a header, such as id,text")
	set.StringArrayVar(&i.columns, "column", nil,
		"map a field to a column, as FIELD=COLUMN; FIELD= skips the field, = an unnamed one")
	set.StringVar(&i.null, "null", "", "text to read as NULL, in addition to an empty field")
	set.BoolVar(&i.o.JSONNull, "json-null", false,
		"in JSON columns, store null from a JSON file as JSON's null instead of NULL")
	set.BoolVar(&i.o.KeepEmptyRows, "keep-empty-rows", false,
		"import CSV rows whose fields are all empty, instead of skipping them")
}

func (i *importFlags) run(ctx context.Context) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	if err := i.settle(); err != nil {
		return usageError{err}
	}
	home, err := openHome()
	if err != nil {
		return usageError{err}
	}
	if err := i.login.settle(home); err != nil {
		return usageError{err}
	}
	who, err := i.login.identity(home)
	if err != nil {
		return usageError{err}
	}
	who.timeout = 0 // a batch is answered soon, or sent again
	if i.o.Client, err = who.connect(ctx, shell.Target{URL: i.login.url, As: i.login.as}); err != nil {
		return err
	}
	defer i.o.Client.Close() // it has no subscriptions
	if i.o.State, err = i.state(home); err != nil {
		return usageError{err}
	}
	i.o.Group, i.o.Notes = i.login.group, os.Stderr
	bar := &progressBar{out: os.Stderr}
	if term.IsTerminal(int(os.Stderr.Fd())) {
		i.o.Progress = bar.show
	}
	return i.do(ctx, bar.clear, func(err error) io.Writer {
		if err != nil {
			return os.Stderr
		}
		return os.Stdout
	})
}

// do imports rows or, of an export of another service, chats. Then it calls ended and tells
// what was done, where out says.
func (i *importFlags) do(ctx context.Context, ended func(), out func(error) io.Writer) error {
	if i.o.File != "-" && i.o.FromTable == "" && (i.o.Format == "" || i.service != "") {
		export, err := chats.Open(i.o.File, i.service)
		if err != nil {
			return err
		}
		if export != nil {
			return i.chats(ctx, export, ended, out)
		}
	}
	report, err := importer.Run(ctx, i.o)
	ended()
	i.tell(out(err), report, err)
	return err
}

// chats imports an export of another service.
func (i *importFlags) chats(
	ctx context.Context, export *chats.Export, ended func(), out func(error) io.Writer,
) (err error) {
	defer func() { err = errors.Join(err, export.Close()) }()
	if i.login.group != "" {
		return usageError{errors.New("--group cannot be used with a chat export, because each " +
			"conversation becomes its own group")}
	}
	if i.o.OwnerColumn != "" {
		return usageError{errors.New("--owner-column cannot be used with a chat export; use --as")}
	}
	report, err := export.Import(ctx, chats.Options{Client: i.o.Client, Table: i.o.Table,
		Progress: i.o.Progress})
	ended()
	if err == nil || report.Messages > 0 {
		report.Tell(out(err), i.o.Table)
	}
	return err
}

// atPrompt returns what imports for the prompt, as the command does without flags of its own.
func (f *flags) atPrompt(home *home) func(context.Context, shell.Importing) error {
	return func(ctx context.Context, m shell.Importing) (err error) {
		i := &importFlags{login: *f}
		i.login.url, i.login.as, i.login.group = m.Target.URL, m.Target.As, m.Group
		i.o = importer.Options{Client: m.Client, Table: m.Table, File: m.File, Group: m.Group,
			Notes: m.Out}
		if i.o.State, err = i.state(home); err != nil {
			return err
		}
		return i.do(ctx, func() {}, func(error) io.Writer { return m.Out })
	}
}

// settle reads the flags that are no plain text.
func (i *importFlags) settle() error {
	i.o.Format = importer.Format(strings.ToLower(i.format))
	if i.o.Format == chats.ChatGPT || i.o.Format == chats.Slack {
		i.service = i.o.Format
	}
	switch separator := strings.ReplaceAll(i.separator, `\t`, "\t"); len(separator) {
	case 0:
	case 1:
		i.o.Separator = separator[0]
	default:
		return errors.New("--separator must be a single ASCII character")
	}
	i.o.Columns = make(map[string]string)
	for _, pair := range i.columns {
		field, column, ok := strings.Cut(pair, "=")
		if !ok {
			return fmt.Errorf("invalid --column %q; use the form FIELD=COLUMN", pair)
		}
		i.o.Columns[field] = column
	}
	return nil
}

// state returns the file that notes how far this import is: that of the same file for the same
// table.
func (i *importFlags) state(home *home) (string, error) {
	if home.dir == "" {
		return "", nil
	}
	file := i.o.File
	if i.o.FromTable != "" {
		file = i.o.FromTable
	} else if file != "-" {
		var err error
		if file, err = filepath.Abs(file); err != nil {
			return "", err
		}
	}
	sum := sha256.New()
	who := &i.login
	for _, part := range []string{who.url, who.user, who.as, who.group, i.o.Table, file} {
		fmt.Fprintf(sum, "%q", part)
	}
	fmt.Fprint(sum, i.o.OwnerColumn)
	return filepath.Join(home.path(importsFolder), hex.EncodeToString(sum.Sum(nil)[:12])+".json"), nil
}

// tell says what became of the rows.
func (i *importFlags) tell(out io.Writer, r importer.Report, err error) {
	if err != nil && r.Rows == 0 {
		return
	}
	if r.Earlier > 0 {
		fmt.Fprintf(out, "resumed after row %d, where an earlier run stopped\n", r.Earlier)
	}
	fmt.Fprintf(out, "%s imported into %s in %.1f s\n", units.Count(r.Rows, "row"), i.o.Table,
		r.Took.Seconds())
	if r.Existing > 0 {
		fmt.Fprintf(out, "%s skipped because the key is already in the table\n",
			units.Count(r.Existing, "row"))
	}
	if r.Left > 0 {
		fmt.Fprintf(out, "%s skipped and written to %s\n", units.Count(r.Left, "row"), i.o.SkipErrors)
	}
	if err != nil && i.o.State != "" {
		fmt.Fprintln(out, "run the same command again to resume the import")
	}
}
