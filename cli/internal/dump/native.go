package dump

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// native writes a script for kalam -f. AUTHOR, foreign keys and rules follow the rows: the rows
// then keep their authors, and load in any order even if tables refer to each other.
type native struct {
	*dumper
	mysqlDefaults bool              // the namespace has compatibility = 'mysql'
	renamed       map[string]string // the new ids of direct groups
}

func (n *native) begin(ctx context.Context) error {
	var options map[string]string
	if n.options != "" {
		if err := json.Unmarshal([]byte(n.options), &options); err != nil {
			return fault.Wrap(fault.Internal, err, "cannot read the options of the namespace")
		}
	}
	n.mysqlDefaults = strings.EqualFold(options["compatibility"], "mysql")
	var list []string
	for _, name := range slices.Sorted(maps.Keys(options)) {
		list = append(list, sqltext.Ident(name)+" = "+sqltext.Line(options[name]))
	}
	n.printf("\nCREATE NAMESPACE %s%s;\nUSE %[1]s;\n", sqltext.Ident(n.Namespace), with(list))
	for _, t := range n.tables {
		n.createTable(t)
	}
	return n.createGroups(ctx)
}

func with(options []string) string {
	if len(options) == 0 {
		return ""
	}
	return " WITH (" + strings.Join(options, ", ") + ")"
}

var timeType = regexp.MustCompile(`^ (TIME|DATETIME|TIMESTAMP)\b(\(\d\))?`)

func (n *native) createTable(t *table) {
	const exact = " COLLATE utf8mb4_0900_bin ENFORCED"
	elements := slices.Clone(t.elements)
	for i, c := range t.Columns {
		name := namePattern.FindString(elements[i])
		rest := elements[i][len(name):]
		if c.Type == "FILE" {
			rest = " TEXT" + exact + strings.TrimPrefix(rest, " FILE")
		} else if m := timeType.FindString(rest); m != "" && n.mysqlDefaults {
			// Without digits, the precision would depend on the loading server's mysql.exact.
			rest = " " + withDigits(c.Type) + rest[len(m):]
		}
		elements[i] = name + rest
	}
	suffix := t.suffix
	if n.mysqlDefaults && !strings.Contains(suffix, "COLLATE") { // it is older than the option
		suffix += exact
	}
	if storage := t.option("STORAGE"); storage != "" && storage != "'local'" {
		n.note("Left out: STORAGE = %s of %s, which uses the default storage.", storage, t.name)
	}
	if t.name != strings.ToLower(t.name) {
		n.note("The name %s keeps its capitals only on a server with mysql.exact.", t.name)
	}
	n.printf("\n%s(\n  %s\n)%s%s;\n", t.head, strings.Join(elements, ",\n  "), suffix,
		with(t.optionsExcept("AUTHOR", "STORAGE")))
	if t.Keyless { // the rows keep their my_row_id, which clients may have selected
		t.Columns = append(t.Columns, t.Key...)
	}
}

// withDigits returns a type of times with its number of fractional digits.
func withDigits(typ string) string {
	if strings.Contains(typ, "(") {
		return typ
	}
	return typ + "(6)"
}

func (n *native) destination(t *table, owner string) destination {
	return destination{table: n.qualified(cmp.Or(n.renamed[owner], owner), t.name),
		columns: n.columnList(t)}
}

func (n *native) end(ctx context.Context) error {
	n.printf("\n")
	for _, t := range n.tables {
		if author := t.option("AUTHOR"); author != "" {
			n.printf("ALTER TABLE %s SET (AUTHOR = %s);\n", n.qualified("", t.name), author)
		}
	}
	if err := n.createViews(ctx); err != nil {
		return err
	}
	for _, t := range n.tables {
		for _, rule := range t.rules {
			n.printf("%s;\n", rule)
		}
	}
	for _, t := range n.tables {
		for _, k := range t.foreignKeys {
			if err := n.addForeignKey(ctx, t, &k); err != nil {
				return explain(err, "cannot check the foreign key %s of %s", k.name, t.name)
			}
		}
	}
	if n.strict { // last, because some definitions may be older than that
		n.printf("ALTER NAMESPACE %s STRICT;\n", sqltext.Ident(n.Namespace))
	}
	return nil
}

// addForeignKey adds a key, unless the script would stop at a row without a parent.
func (n *native) addForeignKey(ctx context.Context, t *table, k *foreignKey) error {
	parent := n.parentOf(k)
	if parent == nil {
		n.noteOutside(t, k, k.text)
		return nil
	}
	var present, equal []string
	if parent.perUser {
		equal = append(equal, "p._owner = c._owner")
	}
	for i, name := range k.columns {
		present = append(present, "c."+sqltext.Ident(name)+" IS NOT NULL")
		equal = append(equal, "p."+sqltext.Ident(k.parentColumns[i])+" = c."+sqltext.Ident(name))
	}
	orphans, err := n.snapshot.Query(ctx, fmt.Sprintf("SELECT 1 FROM %s c WHERE %s AND NOT EXISTS "+
		"(SELECT 1 FROM %s p WHERE %s) LIMIT 1", n.allRows(t), strings.Join(present, " AND "),
		n.allRows(parent), strings.Join(equal, " AND ")))
	switch {
	case fault.Is(err, fault.StatementTimeout) && ctx.Err() == nil: // loading checks it in a job
	case err != nil:
		return err
	case len(orphans.Rows) > 0:
		n.note("Left out: the foreign key %s of %s, because a row has no parent.", k.name, t.name)
		return nil
	}
	n.printf("ALTER TABLE %s ADD %s;\n", n.qualified("", t.name), k.text)
	return nil
}

// createViews creates each view after those that it names as a table.
func (n *native) createViews(ctx context.Context) error {
	texts := make(map[string]string)
	for _, name := range n.views {
		_, err := n.Client.Query(ctx, "SELECT * FROM "+n.qualified("", name)+" LIMIT 0")
		switch fault.CodeOf(err) { // other errors don't keep a view from being created
		case fault.NamespaceNotFound, fault.TableNotFound, fault.ColumnNotFound:
			n.note("Left out: the view %s, because it uses a missing table or column.", name)
			continue
		}
		rs, err := n.Client.Query(ctx, "SHOW CREATE VIEW "+n.qualified("", name))
		if err != nil {
			return err
		}
		texts[name] = rs.Rows[0].Text(1)
	}
	leftOut := slices.Clone(n.copies)
	var create func(name string)
	create = func(name string) {
		text, pending := texts[name]
		if !pending {
			return
		}
		delete(texts, name)
		for _, other := range n.views {
			if _, pending := texts[other]; pending && sqltext.ReadsView(text, other) {
				create(other)
			}
		}
		for _, other := range leftOut {
			if sqltext.ReadsView(text, other) {
				n.note("Left out: the view %s, because it names %s.", name, other)
				leftOut = append(leftOut, name)
				return
			}
		}
		n.printf("%s;\n", text)
	}
	for _, name := range n.views {
		create(name)
	}
	return nil
}
