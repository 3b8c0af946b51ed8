package shell

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// A mysqldump has one owner's rows, but its DROP TABLE removes those of all. The server recognizes
// a dump by the settings in its /*! comments, which the shell does not send. Most dumps also have
// LOCK TABLES, at which the shell would stop after it has dropped the first table.

var dumpDropLine = regexp.MustCompile("^DROP TABLE IF EXISTS (" + sqltext.QuotedName + ");$")

var (
	dumpBitColumn = regexp.MustCompile("^  " + sqltext.QuotedName + ` bit\(`)
	quotedDigits  = regexp.MustCompile(`[(,]'[-+. 0-9]{1,8}'[,)]`)

	errDumpHasBits = fault.New(fault.Unsupported, "this mysqldump may have BIT values as strings, "+
		"which would be read as other numbers; load it with the program mysql")
)

// mysqldumpGuard recognizes a dump's DROP TABLE by the /*! comment in the next line. Unlike the
// header, that is also written with --compact.
type mysqldumpGuard struct {
	table   string // that a dump drops in the current line, or ""
	checked string // the last namespace that had no rows
	inTable bool   // the lines are a dump's definition of a table
	hasBits bool   // the last such table has a BIT column

	hasNext bool
	next    string
	nextErr error
}

func (s *Shell) readLine() (line string, err error) {
	g := &s.dump
	if line, err = g.next, g.nextErr; !g.hasNext {
		line, err = s.opts.Lines.ReadLine(s.prompt())
	}
	g.table, g.hasNext = "", false
	if err == nil && !s.opts.Interactive {
		err = g.checkBits(line)
	}
	if m := dumpDropLine.FindStringSubmatch(line); m != nil && err == nil && !s.opts.Interactive {
		g.hasNext = true
		if g.next, g.nextErr = s.opts.Lines.ReadLine(""); strings.HasPrefix(g.next, "/*!") {
			g.table = sqltext.Unquote(m[1])
		}
	}
	return line, err
}

// checkBits refuses the rows of a table with a BIT column. MariaDB dumps the value 49 as '1', which
// only MySQL's protocol reads as bytes.
func (g *mysqldumpGuard) checkBits(line string) error {
	switch {
	case strings.HasPrefix(line, "/*!40101 SET @saved_cs_client"):
		g.inTable, g.hasBits = true, false
	case strings.HasPrefix(line, "/*!40101 SET character_set_client = @saved_cs_client"):
		g.inTable = false
	case g.inTable:
		g.hasBits = g.hasBits || dumpBitColumn.MatchString(line)
	case g.hasBits && quotedDigits.MatchString(line):
		return errDumpHasBits
	}
	return nil
}

// dropForDump runs a dump's DROP TABLE on behalf of one owner, so that the server refuses to remove
// the rows of others, including those that the caller can't read.
func (s *Shell) dropForDump(ctx context.Context, q query) error {
	if s.target.As != "" || s.group != "" || s.namespace == "" {
		return s.run(ctx, q)
	}
	if err := s.checkDumpTarget(ctx); err != nil {
		return s.refuse(err)
	}
	caller, err := s.client.Query(ctx, "SELECT CURRENT_USER()")
	if err != nil {
		return s.refuse(err)
	}
	q.sql = "EXECUTE AS USER " + sqltext.String(caller.Rows[0].Text(0)) + " (" + q.sql + ")"
	return s.run(ctx, q)
}

// checkDumpTarget fails before a dump replaces its first table in a namespace that has rows. It
// checks all tables, because the rest of the dump has not been read yet.
func (s *Shell) checkDumpTarget(ctx context.Context) error {
	if s.dump.checked == s.namespace {
		return nil
	}
	const name, kind = 1, 2 // columns of SHOW TABLES
	ns := sqltext.Ident(s.namespace)
	isDropped := func(t client.Row) bool { return strings.EqualFold(t.Text(name), s.dump.table) }
	tables, err := s.client.Query(ctx, "SHOW TABLES IN "+ns)
	if err != nil || !slices.ContainsFunc(tables.Rows, isDropped) {
		return err
	}
	for _, t := range tables.Rows {
		prefix, hasRows := map[string]string{"USER": ns + ".*.", "SHARED": ns + "."}[t.Text(kind)]
		if !hasRows {
			continue
		}
		found, err := s.client.Query(ctx, "SELECT 1 FROM "+prefix+sqltext.Ident(t.Text(name))+" LIMIT 1")
		if err != nil {
			return err
		}
		if len(found.Rows) > 0 {
			return fault.New(fault.NotEmpty, "table %s.%s has rows, which this mysqldump may remove; load "+
				"it with the program mysql, or first drop the tables that it replaces",
				s.namespace, t.Text(name))
		}
	}
	s.dump.checked = s.namespace
	return nil
}
