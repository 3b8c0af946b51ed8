package main

import (
	"archive/zip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/localserver"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// openCommand returns the command that looks into an export. started is set once its command line
// was understood.
func openCommand(started *bool) *cobra.Command {
	var f flags
	var folder string
	cmd := &cobra.Command{
		Use:   "open FILE.zip",
		Short: "query an export with SQL",
		Long: "Starts a temporary kalamdb-server on this machine, loads the export into it and opens\n" +
			"a shell. When you exit, the server stops and its data is deleted, unless you name a\n" +
			"directory with --keep.",
		Example: "  kalam open alice.zip\n" +
			"  kalam open alice.zip -c \"SELECT * FROM chat.messages\" --format csv",
		Args:   usageArgs,
		PreRun: func(*cobra.Command, []string) { *started = true },
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.open(cmd.Context(), args[0], folder)
		},
	}
	f.addCommand(cmd)
	cmd.Flags().StringVar(&folder, "keep", "", "directory in which to keep the data after exit")
	f.addFormat(cmd)
	return cmd
}

// exported is what this command needs of the manifest of an export; see docs/format/archive.md.
type exported struct {
	Version int             `json:"version"`
	Owner   string          `json:"owner"`
	Tables  []exportedTable `json:"tables"`
	Groups  []exportedGroup `json:"groups"`
}

type exportedTable struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Create    string `json:"create"`
	Rows      int64  `json:"rows"`
	Parquet   string `json:"parquet"`

	Standalone string `json:"standalone,omitempty"`
}

// statement returns the CREATE TABLE for the temporary server. It has no foreign keys, because an
// export lacks the parents that are shared or empty, or that other members of a group wrote.
func (t *exportedTable) statement() string {
	if t.Standalone != "" {
		return t.Standalone
	}
	return quotedOrForeignKey.ReplaceAllString(t.Create, "$1") // an export of release 0.3 or earlier
}

// quotedOrForeignKey matches a foreign key as release 0.3 exported it. It also matches quoted text,
// as group 1, so that no key is found inside a comment or a default.
var quotedOrForeignKey = regexp.MustCompile(`((?s:'(?:[^'\\]|\\.)*')|"[^"]*"|` + "`[^`]*`)|" +
	",\n  CONSTRAINT (?:`[^`]*`)+ FOREIGN KEY .* ENFORCED")

// allTables returns the user's own tables and those in the groups, each once.
func (e *exported) allTables() []exportedTable {
	all := slices.Clone(e.Tables)
	for _, g := range e.Groups {
		for _, t := range g.Tables {
			if !slices.ContainsFunc(all, func(o exportedTable) bool {
				return o.Namespace == t.Namespace && o.Name == t.Name
			}) {
				all = append(all, t)
			}
		}
	}
	return all
}

func readExport(name string) (e exported, err error) {
	z, err := zip.OpenReader(name)
	if err != nil {
		return e, usageError{fmt.Errorf("%s is not a KalamDB export: %w", name, err)}
	}
	defer z.Close() // it was only read
	m, err := z.Open("manifest.json")
	if err != nil {
		return e, usageError{fmt.Errorf("%s is not a KalamDB export: it has no manifest.json",
			name)}
	}
	defer m.Close() // likewise
	if err := json.NewDecoder(io.LimitReader(m, maxManifest)).Decode(&e); err != nil {
		return e, usageError{fmt.Errorf("%s is damaged: %w", name, err)}
	}
	for _, t := range e.allTables() {
		create := t.statement()
		if !makesTable.MatchString(create) || len(new(shell.Splitter).Feed(create)) > 0 {
			return e, usageError{fmt.Errorf(
				"%s is not a KalamDB export: its manifest has the unexpected statement %.60q", name,
				create)}
		}
	}
	return e, nil
}

// maxManifest bounds what is read into memory of an export.
const maxManifest = 256 << 20

// makesTable matches the statements that exports have, which run as root.
var makesTable = regexp.MustCompile(`^CREATE [A-Z]+ TABLE `)

func (f *flags) open(ctx context.Context, name, folder string) (err error) {
	e, err := readExport(name)
	if err != nil {
		return err
	}
	if folder == "" {
		if folder, err = os.MkdirTemp("", "kalam-open-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	}
	log, err := os.Create(filepath.Join(folder, "server.log"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	s, err := localserver.Start(ctx,
		localserver.Options{DataDir: filepath.Join(folder, "data"), Log: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	f.url, f.user, f.as, f.ownServer = s.URL, "root", e.Owner, true
	if err := f.fill(ctx, name, &e); err != nil {
		return err
	}
	if len(f.commands) == 0 {
		fmt.Fprintf(os.Stderr, "%s has %s exported for %s; run SHOW TABLES for a list\n", name,
			units.Count(len(e.allTables()), "table"), e.Owner)
	}
	return f.start(ctx)
}

// inbox is the namespace through which the export comes into the new server.
const inbox = "kalam_open"

// fill makes the tables of an export and puts its data into them.
func (f *flags) fill(ctx context.Context, name string, e *exported) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	c, err := f.client(ctx)
	if err != nil {
		return err
	}
	defer c.Close() // it has no subscriptions
	statements := []string{"CREATE NAMESPACE IF NOT EXISTS " + inbox}
	for _, t := range e.allTables() {
		statements = append(statements, "CREATE NAMESPACE IF NOT EXISTS "+sqltext.Ident(t.Namespace))
		if t.Name != "user_files" { // which the server makes
			statements = append(statements, t.statement())
		}
	}
	for _, sql := range statements {
		_, err := c.Do(ctx, client.Request{SQL: sql})
		if err != nil && !fault.Is(err, fault.AlreadyExists) { // with --keep it was opened before
			return err
		}
	}
	if err := loadGroups(ctx, c, name, e); err != nil {
		return err
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close() // it is only read
	files := c.Files(client.FilesOptions{Namespace: inbox})
	if _, err := files.Put(ctx, "export.zip", file, client.PutOptions{}); err != nil {
		return err
	}
	if _, err := c.Import(ctx, inbox+"/export.zip", client.ExportOptions{}); err != nil {
		return err
	}
	_, err = c.Do(ctx, client.Request{SQL: "DROP NAMESPACE " + inbox + " CASCADE"})
	return err
}
