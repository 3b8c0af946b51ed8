package typegen

import (
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// procedure is a row of SHOW PROCEDURES, with the members of its column types.
type procedure struct {
	name       string
	signature  string
	granted    bool
	Parameters []field `json:"parameters"` // nil if the server is older than 0.4
	Result     []field `json:"result"`     // nil if unknown
}

type field struct {
	Name     string   `json:"name"`
	Types    []string `json:"types"`
	Nullable bool     `json:"nullable"`
	Optional bool     `json:"optional"`
}

func readProcedures(ctx context.Context, c *client.Client, namespace string) ([]procedure, error) {
	result, err := c.Query(ctx, "SHOW PROCEDURES")
	if err != nil {
		return nil, err
	}
	var all []procedure
	for _, row := range result.Rows {
		p := procedure{name: row.Text(0), signature: row.Text(1), granted: row.Text(4) != ""}
		if namespace != "" && !strings.HasPrefix(p.name, namespace+".") {
			continue
		}
		if row.Has("types") {
			if err := row.JSON("types", &p); err != nil {
				return nil, err
			}
		}
		all = append(all, p)
	}
	return all, nil
}

// lastOfEachName returns the columns that a client's row has: the last of those with equal names.
func lastOfEachName(columns []field) []field {
	var distinct []field
	for i, f := range columns {
		if !slices.ContainsFunc(columns[i+1:], func(later field) bool { return later.Name == f.Name }) {
			distinct = append(distinct, f)
		}
	}
	return distinct
}

func (m *module) writeProcedures(procedures []procedure) {
	if len(procedures) == 0 {
		return
	}
	m.printf("\n/** The procedures, for `procedures` of @kalamdb/client. */\n"+
		"export interface %s<%s = string> {\n", free(m.taken, "Procedures"), m.int64)
	for _, p := range procedures {
		m.printf("  %s: {\n", literal(p.name))
		if p.Parameters == nil {
			m.WriteString("    /** The server is too old to report the parameters. */\n    args: never;\n")
		} else {
			m.printf("    args: %s;\n", arguments(p.Parameters))
		}
		m.writeResult(p.Result)
		m.WriteString("  };\n")
	}
	m.WriteString("}\n")
}

// arguments returns the type of the arguments, by position or by name.
func arguments(parameters []field) string {
	if len(parameters) == 0 {
		return "[]"
	}
	var positions, names []string
	for i, p := range parameters {
		c := Column{Type: strings.Join(p.Types, ""), Nullable: p.Nullable}
		byName := accepted(c)
		if c.kind() == value.JSON { // by name, a string stays a string
			byName = jsonType
		}
		position, name := accepted(c), property(p.Name)
		if p.Optional {
			name += "?"
		}
		if !slices.ContainsFunc(parameters[i:], func(f field) bool { return !f.Optional }) {
			position = "(" + position + ")?"
		}
		positions, names = append(positions, position), append(names, name+": "+byName)
	}
	return "[" + strings.Join(positions, ", ") + "] | { " + strings.Join(names, "; ") + " }"
}

func (m *module) writeResult(columns []field) {
	switch {
	case columns == nil:
		m.WriteString("    /** The server could not tell the columns, or does not tell this role. */\n" +
			"    row: unknown;\n")
		return
	case len(columns) == 0:
		m.WriteString("    row: never;\n")
		return
	}
	m.WriteString("    row: {\n")
	for _, f := range lastOfEachName(columns) {
		var types []string
		for _, t := range f.Types {
			types = append(types, m.returned(Column{Type: t}))
		}
		m.printf("      %s: %s;\n", property(f.Name),
			orNull(strings.Join(slices.Compact(types), " | "), f.Nullable))
	}
	m.WriteString("    };\n")
}
