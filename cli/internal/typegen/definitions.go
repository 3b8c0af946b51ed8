package typegen

import (
	"context"
	"fmt"
	"hash/fnv"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// publicRelations returns the tables and views that the role user can list. The constant schema
// ends up in the app's pages, so it must not name any others.
//
// The server doesn't report which tables a view reads. A view therefore counts as hidden if its
// text has the name of a hidden table or view, or the word system, even as that of a column.
func publicRelations(ctx context.Context, c *client.Client, all []relation) ([]relation, error) {
	tables, err := c.Query(ctx,
		"SELECT namespace, name FROM system.tables WHERE kind = 'SHARED' AND access <> 'public'")
	if err != nil {
		return nil, err
	}
	hidden, names := map[[2]string]bool{}, []string{"system"}
	hide := func(namespace, name string) {
		hidden[[2]string{namespace, name}] = true
		names = append(names, name)
	}
	for _, row := range tables.Rows {
		hide(row.Text(0), row.Text(1))
	}
	views, err := c.Query(ctx,
		"SELECT table_schema, table_name, view_definition FROM information_schema.views")
	hasViews := !fault.Is(err, fault.TableNotFound) // an old server doesn't list their texts
	if hasViews && err != nil {
		return nil, err
	}
	for i := 0; hasViews && i < len(names); i++ {
		word, err := regexp.Compile(`(?i)(^|\W)` + regexp.QuoteMeta(names[i]) + `($|\W)`)
		if err != nil {
			return nil, err
		}
		for _, row := range views.Rows {
			if !hidden[[2]string{row.Text(0), row.Text(1)}] && word.MatchString(row.Text(2)) {
				hide(row.Text(0), row.Text(1))
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(r relation) bool {
		// The server creates user_files on first use, so its absence is no change.
		return hidden[[2]string{r.namespace, r.name}] || r.namespace == "system" ||
			r.name == "user_files" || r.readOnly && !hasViews
	}), nil
}

// writeDefinitions writes the constant with which the client compares stored rows and the server.
func (m *module) writeDefinitions(relations []relation, procedures []procedure) {
	m.WriteString("\n/** For the option `schema` of `createOfflineClient`. " +
		"It has only what every user can list. */\nexport const schema = {\n  tables: {\n")
	for _, r := range relations {
		m.printf("    %s: {\n", literal(r.namespace+"."+r.name))
		for _, c := range r.columns {
			declared := c.Type
			if !c.Nullable {
				declared += " NOT NULL"
			}
			if !c.invisible {
				m.printf("      %s: %s,\n", property(c.Name), literal(declared))
			}
		}
		m.WriteString("    },\n")
	}
	m.WriteString("  },\n  procedures: {\n")
	for _, p := range procedures {
		if p.granted {
			m.printf("    %s: %s,\n", literal(p.name), literal(p.signature))
		}
	}
	m.WriteString("  },\n")
	m.writeResultHashes(procedures)
	m.WriteString("};\n")
}

// writeResultHashes lets the client notice that a live call's stored rows have another type than
// the page's. Users can't list the columns of a procedure's result, so they are not named.
func (m *module) writeResultHashes(procedures []procedure) {
	var lines []string
	for _, p := range procedures {
		if !p.granted || len(p.Result) == 0 {
			continue
		}
		hash := fnv.New32a()
		for _, f := range p.Result {
			fmt.Fprintf(hash, "%q %q %t\n", f.Name, f.Types, f.Nullable)
		}
		lines = append(lines, fmt.Sprintf("    %s: \"%08x\",\n", literal(p.name), hash.Sum32()))
	}
	if len(lines) > 0 {
		m.printf("  results: {\n%s  },\n", strings.Join(lines, ""))
	}
}
