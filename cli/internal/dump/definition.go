package dump

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// definition is the text of SHOW CREATE TABLE, split into the parts that a dump moves or changes.
// It relies on the server's format, in which all names are in backticks.
type definition struct {
	kind        string   // USER, SHARED or STREAM
	head        string   // CREATE ... TABLE name
	elements    []string // columns, indexes and checks
	foreignKeys []foreignKey
	suffix      string   // between the elements and WITH
	options     []string // NAME = value
	rules       []string // statements
}

type foreignKey struct {
	text, name             string
	columns, parentColumns []string
	parentNamespace        string // "" for the table's own
	parent                 string
	actions                string // ON DELETE ... ON UPDATE ...
}

const (
	quotedName  = sqltext.QuotedName
	listOfNames = `\(((?:` + quotedName + `(?:, )?)+)\)`
)

var (
	namePattern       = regexp.MustCompile(quotedName)
	foreignKeyPattern = regexp.MustCompile(`^CONSTRAINT (` + quotedName + `) FOREIGN KEY ` +
		listOfNames + ` REFERENCES (?:(` + quotedName + `)\.)?(` + quotedName + `) ` + listOfNames +
		`(.*) ENFORCED$`)
)

func parseDefinition(sql string) (*definition, error) {
	statements := sqltext.Split(sqltext.EscapeLineEnds(sql), ";")
	head, body, rest := sqltext.CutParentheses(statements[0])
	words := strings.Fields(head)
	if len(words) < 4 || body == "" {
		return nil, fault.New(fault.Unsupported, "cannot read the definition %q; upgrade kalam",
			fault.Excerpt(sql, 60))
	}
	d := &definition{kind: words[1], head: head, rules: statements[1:]}
	for _, element := range sqltext.Split(body, ",") {
		m := foreignKeyPattern.FindStringSubmatch(element)
		if m == nil {
			d.elements = append(d.elements, element)
			continue
		}
		d.foreignKeys = append(d.foreignKeys, foreignKey{text: element, name: sqltext.NamesIn(m[1])[0],
			columns: sqltext.NamesIn(m[2]), parentNamespace: strings.Join(sqltext.NamesIn(m[3]), ""),
			parent: sqltext.NamesIn(m[4])[0], parentColumns: sqltext.NamesIn(m[5]), actions: m[6]})
	}
	suffix, options, _ := sqltext.CutParentheses(rest)
	if d.suffix = strings.TrimSuffix(suffix, " WITH "); options != "" {
		d.options = sqltext.Split(options, ",")
	}
	return d, nil
}

// option returns the value of a table option as SQL, or "".
func (d *definition) option(name string) string {
	for _, option := range d.options {
		if value, ok := strings.CutPrefix(option, name+" = "); ok {
			return value
		}
	}
	return ""
}

// optionsExcept returns the table options without some.
func (d *definition) optionsExcept(names ...string) []string {
	return slices.DeleteFunc(slices.Clone(d.options), func(option string) bool {
		name, _, _ := strings.Cut(option, " ")
		return slices.Contains(names, name)
	})
}

// noteOutside notes a key whose parent is not in the dump. If the parent is in another namespace,
// and constraint is not "", the note includes the statement that adds the key.
func (d *dumper) noteOutside(t *table, k *foreignKey, constraint string) {
	const leftOut = "Left out: the foreign key %s of %s, because its parent is not in the dump."
	if k.parentNamespace == "" || constraint == "" {
		d.note(leftOut, k.name, t.name)
		return
	}
	d.note(leftOut+" Once %s is loaded too, run:", k.name, t.name, k.parentNamespace)
	d.note("ALTER TABLE %s ADD %s;", d.qualified("", t.name), constraint)
}

// parentOf returns the table that a key refers to, or nil if it is not in the dump.
func (d *dumper) parentOf(k *foreignKey) *table {
	for _, t := range d.tables {
		if strings.EqualFold(t.name, k.parent) &&
			(k.parentNamespace == "" || strings.EqualFold(k.parentNamespace, d.Namespace)) {
			return t
		}
	}
	return nil
}
