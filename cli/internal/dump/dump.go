// Package dump writes a namespace as SQL: its schema and the rows of all users and groups, either
// for kalam -f or for MySQL.
//
// A dump is not one snapshot, because a transaction ends after a minute. It holds one page of rows
// and the ids of the owners in memory. Whatever it leaves out is named in a note, which is both a
// comment of the dump and a line of Options.Notes. Only a complete dump ends with Trailer.
//
// The package changes nothing on the server, and starts no goroutines.
package dump

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/cli/internal/tablescan"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
)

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
	// insertInto returns an INSERT up to its first row, and what precedes the values in each row.
	insertInto(t *table, owner string) (head, leading string)
	// end adds what would hinder the rows from being loaded in any order.
	end(ctx context.Context) error
}

type dumper struct {
	Options
	out     *bufio.Writer // keeps its first error
	options string        // of the namespace, as JSON
	tables  []*table
	views   []string
	report  Report
}

// table is a table of the namespace.
type table struct {
	*tablescan.Layout
	*definition
	name    string
	perUser bool
	owners  []owner // one with the id "" unless perUser; none if the rows are left out
}

type owner struct {
	id   string
	rows int64 // when the dump began
}

// Write writes a dump. After an error, the output ends with a statement that no server accepts.
func Write(ctx context.Context, o Options) (Report, error) {
	d := &dumper{Options: o, out: bufio.NewWriterSize(o.Out, 64<<10)}
	if err := d.readSchema(ctx); err != nil {
		return d.report, err
	}
	err := d.write(ctx)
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

func (d *dumper) readSchema(ctx context.Context) error {
	role, err := d.Client.Query(ctx, "SELECT CURRENT_ROLE()")
	if err != nil {
		return err
	}
	if role.Rows[0].Text(0) != string(ident.RoleDBA) {
		return fault.New(fault.PermissionDenied, "a dump requires the role dba, because no other "+
			"role can read all rows; for your own rows, use kalam export")
	}
	found, err := d.Client.Query(ctx, "SELECT options FROM system.namespaces WHERE name = ?",
		strings.ToLower(d.Namespace))
	if err != nil {
		return err
	}
	if len(found.Rows) == 0 || strings.EqualFold(d.Namespace, system.Namespace) {
		return fault.New(fault.NamespaceNotFound, "there is no namespace %q to dump; run SHOW "+
			"NAMESPACES to list them", d.Namespace)
	}
	d.options = found.Rows[0].Text(0)
	list, err := d.Client.Query(ctx, "SHOW FULL TABLES FROM "+sqltext.Ident(d.Namespace))
	if err != nil {
		return err
	}
	for _, row := range list.Rows {
		if row.Text(1) == "VIEW" {
			d.views = append(d.views, row.Text(0))
		} else if err := d.readTable(ctx, row.Text(0)); err != nil {
			return err
		}
	}
	return nil
}

func (d *dumper) readTable(ctx context.Context, name string) error {
	t := &table{name: name}
	created, err := d.Client.Query(ctx, "SHOW CREATE TABLE "+d.qualified("", name))
	if err != nil {
		return err
	}
	if t.definition, err = parseDefinition(created.Rows[0].Text(1)); err != nil {
		return err
	}
	if t.Layout, err = tablescan.Describe(ctx, d.Client, d.qualified("", name)); err != nil {
		return err
	}
	if t.listsFiles() {
		return nil
	}
	d.tables = append(d.tables, t)
	t.perUser = t.kind == "USER" || t.option("SCOPE") == "'user'"
	switch t.kind {
	case "SHARED":
		t.owners = []owner{{}}
	case "USER":
		counts, err := d.Client.Query(ctx, fmt.Sprintf("SELECT _owner, COUNT(*) AS n FROM %s.*.%s "+
			"GROUP BY _owner ORDER BY _owner", sqltext.Ident(d.Namespace), sqltext.Ident(name)))
		if err != nil {
			return fault.Wrap(fault.CodeOf(err), err, "cannot list the owners of %s: %s", name,
				fault.From(err).Message)
		}
		for _, row := range counts.Rows {
			n, err := row.Int64("n")
			if err != nil {
				return err
			}
			t.owners = append(t.owners, owner{row.Text(0), n})
		}
	}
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

func (d *dumper) write(ctx context.Context) error {
	d.printf("-- KalamDB dump. It is complete only if its last line says so.\n")
	d.note("This dump of %s is not one snapshot: stop all writers for a consistent copy.", d.Namespace)
	d.note("Left out: accounts, the members of groups, files, procedures, flows, topics, deleted " +
		"rows, and the rows of dropped users and groups.")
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
	var target dialect = &native{dumper: d}
	if d.MySQL {
		target = &mysql{dumper: d}
	}
	if err := target.begin(ctx); err != nil {
		return err
	}
	for _, t := range d.tables {
		if err := d.writeRows(ctx, target, t); err != nil {
			return fault.Wrap(fault.CodeOf(err), err, "cannot dump %s: %s", t.name,
				fault.From(err).Message)
		}
		d.report.Tables++
	}
	return target.end(ctx)
}

func (d *dumper) writeRows(ctx context.Context, target dialect, t *table) error {
	changed := false
	for _, o := range t.owners {
		w := inserts{dumper: d, table: t}
		w.head, w.leading = target.insertInto(t, o.id)
		rows, before := t.Scan(d.Client, d.qualified(o.id, t.name)), d.report.Rows
		for {
			row, err := rows.Next(ctx)
			if errors.Is(err, io.EOF) {
				break
			}
			if err == nil {
				err = w.add(row)
			}
			if err != nil {
				return err
			}
			d.report.Rows++
		}
		if err := w.flush(); err != nil {
			return err
		}
		changed = changed || t.perUser && d.report.Rows-before != o.rows
	}
	if changed {
		d.note("Warning: rows of %s may be missing, because it changed during the dump, or a user "+
			"and a group have the same id.", t.name)
	}
	return nil
}
