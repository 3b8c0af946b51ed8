package dump

import (
	"cmp"
	"context"
	"encoding/json"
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

const (
	maxListedGroups = 100_000 // rows that system.groups shows
	directPrefix    = "former-"
)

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

// createGroups creates the groups that own rows. Their ids would otherwise stand for users.
func (n *native) createGroups(ctx context.Context) error {
	groups, err := n.Client.Query(ctx, "SELECT id, name, join_policy FROM system.groups ORDER BY id")
	if err != nil {
		return err
	}
	if len(groups.Rows) >= maxListedGroups {
		return fault.New(fault.ResultTooLarge, "the server has %d groups or more, which a dump "+
			"cannot list; use a backup, or --mysql", maxListedGroups)
	}
	owners := make(map[string]bool)
	for _, t := range n.tables {
		for _, o := range t.owners {
			owners[o.id] = true
		}
	}
	n.printf("\n")
	n.renamed = make(map[string]string)
	for _, row := range groups.Rows {
		id := row.Text(0)
		if !owners[id] {
			continue
		}
		if row.Text(2) == "direct" { // CREATE GROUP refuses their ids
			n.renamed[id] = directPrefix + id
		}
		var options []string
		if name := row.Text(1); name != "" {
			options = append(options, "name = "+sqltext.Line(name))
		}
		n.printf("CREATE GROUP IF NOT EXISTS %s%s;\n", sqltext.Line(cmp.Or(n.renamed[id], id)),
			with(options))
	}
	if len(n.renamed) > 0 {
		n.note("Direct groups become ordinary groups, with %q before their ids.", directPrefix)
	}
	return nil
}

func (n *native) insertInto(t *table, owner string) (head, leading string) {
	owner = cmp.Or(n.renamed[owner], owner)
	return "INSERT INTO " + n.qualified(owner, t.name) + " (" + n.columnList(t) + ") VALUES", ""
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
	for _, t := range n.tables { // last, because an orphan stops the script
		for _, k := range t.foreignKeys {
			if !n.isOutside(t, &k) {
				n.printf("ALTER TABLE %s ADD %s;\n", n.qualified("", t.name), k.text)
			}
		}
	}
	return nil
}

// createViews creates each view after those that it names as a table.
func (n *native) createViews(ctx context.Context) error {
	texts := make(map[string]string)
	for _, name := range n.views {
		rs, err := n.Client.Query(ctx, "SHOW CREATE VIEW "+n.qualified("", name))
		if err != nil {
			return err
		}
		texts[name] = rs.Rows[0].Text(1)
	}
	var create func(name string)
	create = func(name string) {
		text, pending := texts[name]
		if !pending {
			return
		}
		delete(texts, name)
		for _, other := range n.views {
			if _, pending := texts[other]; pending && readsView(text, other) {
				create(other)
			}
		}
		n.printf("%s;\n", text)
	}
	for _, name := range n.views {
		create(name)
	}
	return nil
}

// readsView reports whether a name follows the first FROM of a query, in a place where a table can.
func readsView(query, view string) bool {
	name := regexp.QuoteMeta(strings.ReplaceAll(view, "`", "``"))
	return regexp.MustCompile(`(?is)\bFROM\b(?:.*(?:\bFROM|\bJOIN|[,.(]))?\s*` + "`?" + name +
		`(?:[^\pL\pN_]|$)`).MatchString(query)
}
