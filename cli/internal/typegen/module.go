package typegen

import (
	"context"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// TypeScriptModule reads a namespace, or all of them, and returns the module of kalam schema ts:
// the interfaces of TypeScript, then Database and Schema for Kysely, Procedures, and the constant
// schema for the offline client. It doesn't import Kysely.
func TypeScriptModule(ctx context.Context, c *client.Client, namespace string) (string, error) {
	d, err := describe(ctx, c, namespace)
	if err != nil {
		return "", err
	}
	public, err := publicRelations(ctx, c, d.relations)
	if err != nil {
		return "", err
	}
	// Tables are named first, so that one called "database" keeps the name of its interface.
	text, taken := TableInterfaces(d.tables, d.namespace == "")
	m := module{taken: taken, int64: free(taken, "_Int64"), column: free(taken, "ColumnType")}
	m.WriteString(text)
	m.writeDatabase(withFileTables(d.relations), d.namespace)
	m.writeProcedures(d.procedures)
	m.writeDefinitions(public, d.procedures)
	return m.String(), nil
}

// module is the text that is being generated.
type module struct {
	strings.Builder
	taken  map[string]bool
	int64  string // the type parameter for BIGINT values; with its underscore, it may be unused
	column string // the name of the type that Kysely calls ColumnType
}

func (m *module) printf(format string, args ...any) { fmt.Fprintf(m, format, args...) }

const jsonType = `import("@kalamdb/client").Json`

// returned returns the type of a column's values in a result, without null.
func (m *module) returned(c Column) string {
	c.Nullable = false
	switch c.kind() {
	case value.Int64, value.Uint64:
		return m.int64
	case value.JSON:
		return jsonType
	}
	return c.typeOf(rowTypes)
}

// accepted returns the type of a parameter that is assigned to a column.
func accepted(c Column) string {
	if c.kind() != value.JSON {
		return c.typeOf(paramTypes)
	}
	// The server would parse a string, so that "1" became a number.
	return orNull("boolean | number | "+jsonType+"[] | { [name: string]: "+jsonType+" }", c.Nullable)
}

func orNull(text string, nullable bool) string {
	if nullable {
		return text + " | null"
	}
	return text
}

// writeDatabase writes the interfaces for Kysely. The relations in namespace also get plain names.
func (m *module) writeDatabase(relations []relation, namespace string) {
	m.printf("\n/** What a column returns, and what an INSERT and an UPDATE take for it. */\n"+
		"export type %s<S, I, U> = { readonly __select__: S; readonly __insert__: I; "+
		"readonly __update__: U };\n", m.column)
	name := free(m.taken, "Database")
	m.printf("\n/** The tables and views, for Kysely. For a client with `bigint: \"bigint\"`, use "+
		"%s<bigint>. */\nexport interface %[1]s<%s = string> {\n", name, m.int64)
	keysByOwners := map[string][]string{}
	for _, r := range relations {
		full := literal(r.namespace + "." + r.name)
		m.writeRelation(full, r)
		keysByOwners[r.owners] = append(keysByOwners[r.owners], full)
		columns := fmt.Sprintf("%s<%s>[%s]", name, m.int64, full)
		if r.namespace == namespace {
			m.printf("  %s: %s;\n", property(r.name), columns)
			keysByOwners[r.owners] = append(keysByOwners[r.owners], literal(r.name))
		}
		// Kysely drops the third part of a name, and no namespace has a slash.
		key := func(owners string) string { return literal(r.namespace + "/" + owners + "." + r.name) }
		if r.owners == "users" || r.owners == "both" {
			m.printf("  %s: %s;\n", key("user"), columns)
		}
		if r.owners == "groups" || r.owners == "both" {
			m.writeRelation(key("groups"), r.withOwner("the group's id"))
		}
		if r.profiles {
			m.writeRelation(key("members"), r.withOwner("the user's id"))
			m.printf("  %s: %s<%s>[%s];\n", key("all"), name, m.int64, key("members"))
			keysByOwners["groups"] = append(keysByOwners["groups"], key("members"))
		}
	}
	m.printf("}\n\n/** For `queryBuilder` of @kalamdb/client/kysely. */\n"+
		"export interface %s<%s = string> {\n  tables: %s<%[2]s>;\n",
		free(m.taken, "Schema"), m.int64, name)
	m.printf("  groupsOnly:%s;\n  usersOnly:%s;\n}\n",
		union(keysByOwners["groups"]), union(keysByOwners["users"]))
}

// union returns a union type with each member on its own line.
func union(members []string) string {
	if len(members) == 0 {
		return " never"
	}
	return "\n    | " + strings.Join(members, "\n    | ")
}

// withOwner returns the read-only relation that has the rows of several owners.
func (r relation) withOwner(comment string) relation {
	owner := relationColumn{Column: Column{Name: "_owner", Type: "TEXT", Comment: comment}}
	r.readOnly, r.columns = true, append([]relationColumn{owner}, r.columns...)
	return r
}

func (m *module) writeRelation(key string, r relation) {
	m.printf("  %s: {\n", key)
	for _, c := range r.columns {
		read := orNull(m.returned(c.Column), c.Nullable)
		if c.invisible { // selectAll() doesn't return it
			read += " | undefined"
		}
		insert, update := accepted(c.Column), accepted(c.Column)
		if r.readOnly { // if all columns were never, Kysely would accept any object
			insert, update = `{ "is read-only": never }`, "never"
		} else if c.computed {
			insert, update = "never", "never"
		} else if c.Default != "" {
			insert += " | undefined"
		}
		m.WriteString("    " + comment(c.Type, c.Comment))
		m.printf("    %s: %s<%s, %s, %s>;\n", property(c.Name), m.column, read, insert, update)
	}
	m.WriteString("  };\n")
}
