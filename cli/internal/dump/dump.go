// Package dump writes a namespace as SQL: its schema and the rows of all users and groups, either
// for kalam -f or for MySQL.
//
// A dump has the rows of one snapshot; see snapshot.go. It holds one page of rows and the ids of
// the owners in memory. Whatever it leaves out is named in a note, which is both a comment of the
// dump and a line of Options.Notes. Only a complete dump ends with Trailer.
//
// The package changes nothing on the server, and starts no goroutines.
package dump

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/cli/internal/tablescan"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
)

// Header is the first line of a dump.
const Header = "-- KalamDB dump. It is complete only if its last line says so."

// Trailer is the last line of a complete dump.
const Trailer = "-- Dump completed"

// Options say what to dump.
type Options struct {
	Client    *client.Client // of a dba
	Namespace string
	MySQL     bool      // write plain tables with an owner column
	Out       io.Writer // gets the SQL
	Notes     io.Writer // gets what is left out
}

// Report counts what a dump has.
type Report struct{ Tables, Rows int64 }

// dialect writes the statements for one kind of server.
type dialect interface {
	// begin creates the namespace and its tables.
	begin(ctx context.Context) error
	// destination returns where the script inserts an owner's rows.
	destination(t *table, owner string) destination
	// end adds what would hinder the rows from being loaded in any order.
	end(ctx context.Context) error
}

type dumper struct {
	Options
	schema
	out      *bufio.Writer // keeps its first error
	snapshot *snapshot
	groups   groupList // empty for MySQL
	report   Report
}

// schema describes the namespace.
type schema struct {
	options string // as JSON
	strict  bool
	tables  []*table
	views   []string
	copies  []string // restored tables that only a dba can read, which SQL can't create
	text    string   // of all definitions, to detect a change

	filesHistory string // the option HISTORY of user_files as SQL, or ""
}

// table is a table of the namespace.
type table struct {
	*tablescan.Layout
	*definition
	name    string
	perUser bool
	owners  []owner // one with the id "" unless perUser; none if the rows are left out
}

// Write writes a dump. After an error, the output ends with a statement that no server accepts.
func Write(ctx context.Context, o Options) (Report, error) {
	d := &dumper{Options: o, out: bufio.NewWriterSize(o.Out, 64<<10)}
	var err error
	if d.schema, err = d.readSchema(ctx); err != nil {
		return d.report, err
	}
	if d.snapshot, err = openSnapshot(ctx, o.Client); err != nil {
		return d.report, err
	}
	defer d.snapshot.end()
	if err := d.readOwners(ctx); err != nil {
		return d.report, err
	}
	err = d.write(ctx)
	if err != nil {
		d.printf("\nTHIS DUMP IS INCOMPLETE;\n")
	} else {
		d.printf("\n%s\n", Trailer)
	}
	if failed := d.out.Flush(); failed != nil {
		err = fault.Wrap(fault.StorageUnavailable, failed, "cannot write the dump: %v", failed)
	}
	return d.report, err
}

func (d *dumper) printf(format string, args ...any) { fmt.Fprintf(d.out, format, args...) }

// note reports something that the reader must know. Names in it cannot end the comment.
func (d *dumper) note(format string, args ...any) {
	text := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, fmt.Sprintf(format, args...))
	d.printf("-- %s\n", text)
	fmt.Fprintln(d.Notes, text)
}

// qualified returns a name in the namespace as SQL. owner may be "".
func (d *dumper) qualified(owner, name string) string {
	if owner != "" {
		owner = sqltext.Ident(owner) + "."
	}
	return sqltext.Ident(d.Namespace) + "." + owner + sqltext.Ident(name)
}

func (d *dumper) readSchema(ctx context.Context) (s schema, _ error) {
	role, err := d.Client.Query(ctx, "SELECT CURRENT_ROLE()")
	if err != nil {
		return s, err
	}
	if role.Rows[0].Text(0) != string(ident.RoleDBA) {
		return s, fault.New(fault.PermissionDenied, "a dump requires the role dba, because no other "+
			"role can read all rows; for your own rows, use kalam export")
	}
	found, err := d.Client.Query(ctx, "SELECT * FROM system.namespaces WHERE name = ?",
		strings.ToLower(d.Namespace))
	if err != nil {
		return s, err
	}
	if len(found.Rows) == 0 || strings.EqualFold(d.Namespace, system.Namespace) {
		return s, fault.New(fault.NamespaceNotFound, "there is no namespace %q to dump; run SHOW "+
			"NAMESPACES to list them", d.Namespace)
	}
	s.options = found.Rows[0].Text(1)
	if row := found.Rows[0]; row.Has("strict") { // from release 0.5
		if s.strict, err = row.Bool("strict"); err != nil {
			return s, err
		}
	}
	list, err := d.Client.Query(ctx, "SHOW FULL TABLES FROM "+sqltext.Ident(d.Namespace))
	if err != nil {
		return s, err
	}
	for _, row := range list.Rows {
		if row.Text(1) == "VIEW" {
			s.views, s.text = append(s.views, row.Text(0)), s.text+row.Text(0)+"\n"
		} else if err := d.readTable(ctx, &s, row.Text(0)); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (d *dumper) readTable(ctx context.Context, s *schema, name string) error {
	t := &table{name: name}
	created, err := d.Client.Query(ctx, "SHOW CREATE TABLE "+d.qualified("", name))
	if err != nil {
		return err
	}
	if created.Rows[0].Has("dba_only") {
		s.copies = append(s.copies, name)
		return nil
	}
	if t.definition, err = parseDefinition(created.Rows[0].Text(1)); err != nil {
		return err
	}
	if t.Layout, err = tablescan.Describe(ctx, d.Client, d.qualified("", name)); err != nil {
		return err
	}
	if t.listsFiles() {
		s.filesHistory = t.option("HISTORY")
		return nil
	}
	t.perUser = t.kind == "USER" || t.option("SCOPE") == "'user'"
	s.tables, s.text = append(s.tables, t), s.text+created.Rows[0].Text(1)+"\n"
	return nil
}

// listsFiles reports whether t is the table in which the server records files.
func (t *table) listsFiles() bool {
	return t.name == "user_files" && t.option("AUTHOR") == "'created_by'" &&
		t.column("sha256") != nil && t.column("uploaded") != nil
}

// column returns a column by its name, or nil.
func (t *table) column(name string) *tablescan.Column {
	for i := range t.Columns {
		if strings.EqualFold(t.Columns[i].Name, name) {
			return &t.Columns[i]
		}
	}
	return nil
}

// noteOldDefinitions names the definitions that become stricter when the script creates them again.
func (d *dumper) noteOldDefinitions(ctx context.Context) error {
	found, err := d.Client.Query(ctx, "SELECT kind, name, message FROM system.upgrade_warnings "+
		"WHERE kind NOT IN ('procedure', 'flow', 'topic') AND SUBSTRING_INDEX(name, '.', 1) = ?",
		strings.ToLower(d.Namespace))
	if fault.Is(err, fault.TableNotFound) { // a server before release 0.4
		return nil
	} else if err != nil {
		return err
	}
	for _, row := range found.Rows {
		d.note("Loading may fail at the %s %s, which is from an earlier release: %s. Correct it as "+
			"kalam doctor says, or use a backup.", row.Text(0), row.Text(1), row.Text(2))
	}
	return nil
}

func (d *dumper) write(ctx context.Context) error {
	d.printf("%s\n", Header)
	d.note("Left out: accounts, the members of groups, files, procedures, flows, topics, " +
		"webhooks, models, deleted rows, old versions, and the rows of dropped users and groups.")
	if d.filesHistory != "" {
		d.note("Left out: HISTORY = %s of user_files. Set it again after the first upload.",
			d.filesHistory)
	}
	for _, name := range d.copies {
		d.note("Left out: the table %s, because it is a restored copy that only a dba can read.", name)
	}
	d.note("AUTO_INCREMENT counters continue after the highest dumped id.")
	for _, t := range d.tables {
		if t.kind == "STREAM" {
			d.note("Left out: the rows of the STREAM table %s.", t.name)
		}
		for _, c := range t.Columns {
			if c.Type == "FILE" {
				d.note("The FILE column %s.%s becomes text, with the ids of the files.", t.name, c.Name)
			}
		}
	}
	if err := d.noteOldDefinitions(ctx); err != nil {
		return err
	}
	var target dialect = &native{dumper: d}
	if d.MySQL {
		target = &mysql{dumper: d}
	}
	if err := target.begin(ctx); err != nil {
		return err
	}
	for _, t := range d.tables {
		if err := d.writeRows(ctx, target, t); err != nil {
			return explain(err, "cannot dump %s", t.name)
		}
		d.report.Tables++
	}
	now, err := d.readSchema(ctx)
	if err != nil {
		return err
	}
	if now.text != d.text {
		return fault.New(fault.TransactionConflict, "the tables of %s were changed during the dump; "+
			"run it again", d.Namespace)
	}
	return target.end(ctx)
}

// explain puts text before the message of an error.
func explain(err error, format string, args ...any) error {
	f := fault.From(err)
	return fault.New(f.Code, "%s: %s", fmt.Sprintf(format, args...), f.Message)
}

func (d *dumper) writeRows(ctx context.Context, target dialect, t *table) error {
	layout := *t.Layout
	layout.Columns = append(slices.Clone(t.Columns), tablescan.Column{Name: system.ColSeq})
	for _, o := range t.owners {
		w := inserts{dumper: d, table: t, to: target.destination(t, o.id)}
		read, err := w.addAll(ctx, layout.Scan(d.snapshot, d.qualified(o.id, t.name)))
		if err != nil {
			return err
		}
		if read != o.version {
			return d.snapshot.mismatch(o.id)
		}
		d.report.Rows += read.rows
	}
	return nil
}
