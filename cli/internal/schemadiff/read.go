package schemadiff

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
)

// listing is a query that returns the definitions of one kind, with the name in the first column.
type listing struct {
	kind, query string
	read        func(*object, client.Row) error // nil if SHOW CREATE has the definition
}

func listings() []listing {
	return []listing{
		{kindNamespace, "SELECT * FROM system.namespaces", readNamespace},
		{kindModel, "SHOW MODELS", readModel},
		{kindTable, "SELECT CONCAT(namespace, '.', name) FROM system.tables ORDER BY table_id", nil},
		{kindView, "SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.views", nil},
		{kindProcedure, "SHOW PROCEDURES", nil},
		{kindFlow, "SELECT name, definition, source FROM system.flows WHERE created_by NOT IN " +
			"(SELECT id FROM system.users WHERE role = 'user')", readFlow},
		{kindTopic, "SELECT topic_id, partitions, ordering, sources FROM system.topics", readTopic},
		{kindWebhook, "SHOW WEBHOOKS", readWebhook},
	}
}

const historyNamespace = "kalam_migrate"

var builtInNamespaces = []string{"system", "information_schema", "mysql", historyNamespace}

// Read returns a server's definitions, except for its own, the history of migrations, and the
// flows of users. It requires the role dba.
func Read(ctx context.Context, c *client.Client) (*Schema, error) { return ReadNamed(ctx, c, nil) }

// ReadNamed is Read for the namespaces in names, and for the definitions in names that belong to no
// namespace. If names is nil, it reads all.
func ReadNamed(ctx context.Context, c *client.Client, names map[string]bool) (*Schema, error) {
	return readKinds(ctx, c, names, listings())
}

func readKinds(ctx context.Context, c *client.Client, names map[string]bool, kinds []listing) (
	*Schema, error,
) {
	s := new(Schema)
	for _, l := range kinds {
		result, err := c.Query(ctx, l.query)
		if err != nil {
			return nil, err
		}
		for _, row := range result.Rows {
			o := &object{id: parseID(l.kind, row.Text(0)), options: make(map[string]string)}
			switch {
			case slices.Contains(builtInNamespaces, o.id.namespace),
				names != nil && !names[cmp.Or(o.id.namespace, o.id.name)],
				l.kind == kindModel && row.IsNull("api"): // a column names a model that is missing
				continue
			case l.read != nil:
				err = l.read(o, row)
			default:
				err = readCreate(ctx, c, o)
			}
			if err != nil {
				return nil, explain(err, "cannot read %s", o.id)
			}
			if o.table == nil || o.id.name != eventsTable || !o.table.has("id_hash") {
				s.add(o)
			}
		}
	}
	s.normalizeFiles()
	return s, nil
}

func explain(err error, format string, args ...any) error {
	f := fault.From(err)
	return fault.New(f.Code, "%s: %s", fmt.Sprintf(format, args...), f.Message)
}

func errFormat(text string) error {
	return fault.New(fault.Unsupported, "%q has an unknown format; upgrade kalam",
		fault.Excerpt(text, 60))
}

// createHead includes the creator of a view, who has no effect on it.
var createHead = pattern(`CREATE (?:ALGORITHM=.*? SQL SECURITY INVOKER )?`)

var procedureGrant = pattern(`(.*);\nGRANT EXECUTE ON PROCEDURE .* TO ([a-z, ]+)$`)

func readCreate(ctx context.Context, c *client.Client, o *object) error {
	result, err := c.Query(ctx, "SHOW CREATE "+o.id.typed())
	if err != nil {
		return err
	}
	if len(result.Rows) != 1 {
		return errFormat("")
	}
	if o.text = result.Rows[0].Text(1); o.id.kind == kindTable {
		o.table, err = parseTable(o.id, o.text)
		return err
	}
	o.text = createHead.ReplaceAllString(o.text, "")
	if m := procedureGrant.FindStringSubmatch(o.text); m != nil && o.id.kind == kindProcedure {
		o.text, o.grantees = m[1], sortedList(m[2])
	}
	return nil
}

func sortedList(text string) []string {
	return slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")))
}

func readNamespace(o *object, row client.Row) (err error) {
	if row.Has("strict") { // since release 0.5
		o.strict, err = row.Bool("strict")
	}
	if err != nil || row.IsNull("options") {
		return err
	}
	var options map[string]string
	err = json.Unmarshal([]byte(row.Text(1)), &options)
	for name, value := range options {
		if name == migrationlock.Option {
			o.locked = sortedList(value)
		} else if value != "" { // an option can be emptied, but not removed
			o.options[name] = sqltext.Line(value)
		}
	}
	return err
}

func readModel(o *object, row client.Row) (err error) {
	for i, name := range []string{1: "api", "url", "name", 5: "dimensions", "max_tokens", "options",
		"grants", 11: "daily_tokens", 13: "headers", "query"} {
		switch {
		case name == "" || row.IsNull(name):
		case name == "grants":
			o.grantees = sortedList(row.Text(i))
		case name == "dimensions" || name == "max_tokens" || name == "daily_tokens":
			o.options[name] = row.Text(i)
		default:
			o.options[name] = sqltext.Line(row.Text(i))
		}
	}
	o.hasSecret, err = row.Bool("has_secret")
	return err
}

// flowHead matches a flow's statement, which is stored as written, up to the word ON.
var flowHead = regexp.MustCompile(`(?i)^(?:/\*(?s:.*?)\*/|(?:--|#).*|"[^"]*"|` +
	sqltext.QuotedName + `|(?s:.))*?\bON\b`)

func readFlow(o *object, row client.Row) error {
	head := flowHead.FindString(row.Text(1))
	if head == "" {
		return errFormat(row.Text(1))
	}
	o.text, o.trigger = o.id.typed()+" ON"+row.Text(1)[len(head):], row.Text(2)
	return nil
}

func readTopic(o *object, row client.Row) error {
	o.text = fmt.Sprintf("%s PARTITIONS %s WITH (order = '%s')",
		o.id.typed(), row.Text(1), row.Text(2))
	var sources []topicSource
	err := json.Unmarshal([]byte(row.Text(3)), &sources)
	for _, s := range sources { // it makes no difference how many statements have added the events
		if at := slices.IndexFunc(o.sources, s.isLike); at >= 0 {
			s.On = append(s.On, o.sources[at].On...)
			o.sources = slices.Delete(o.sources, at, at+1)
		}
		slices.Sort(s.On)
		s.On = slices.Compact(s.On)
		o.sources = append(o.sources, s)
	}
	slices.SortFunc(o.sources, func(a, b topicSource) int {
		return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b))
	})
	return err
}

func readWebhook(o *object, row client.Row) error {
	o.text = fmt.Sprintf("%s VERIFY %s SECRET ? CALL %s", o.id.typed(), row.Text(1),
		parseID(kindProcedure, row.Text(2)).sql())
	return nil
}
