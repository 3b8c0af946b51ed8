package mysqlschema

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

const primaryName = "PRIMARY"

// key is the primary key or an index.
type key struct {
	name    string
	columns []int // positions in the table
	index   ddl.Index
}

// keysOf returns the keys that can be used, in MySQL's order: the primary key, the unique indexes,
// and the others.
func keysOf(t *ddl.Table) (keys []key) {
	if t.Kind == ddl.SystemTable {
		return nil
	}
	prefixes := t.KeyPrefixes()
	if prefixes != nil {
		keys = append(keys, key{primaryName, t.PrimaryKey, *prefixes})
	} else if !t.Keyless() {
		keys = append(keys, key{primaryName, t.PrimaryKey, ddl.Index{Unique: true}})
	}
	for _, unique := range []bool{true, false} {
		for _, x := range t.Indexes {
			if x.Unique == unique && !x.Building && (prefixes == nil || x.ID != prefixes.ID) {
				keys = append(keys, key{x.Shown(), t.Positions(&x), x})
			}
		}
	}
	return keys
}

func statisticsRows(_ *Lister, t *ddl.Table) (rows []row) {
	for _, k := range keysOf(t) {
		for i, position := range k.columns {
			c, part := &t.Columns[position], k.index.Part(i)
			r := about(t.Namespace, t.Shown(), row{"NON_UNIQUE": 1, "INDEX_SCHEMA": t.Namespace,
				"INDEX_NAME": k.name, "SEQ_IN_INDEX": i + 1, "COLUMN_NAME": c.Shown(), "COLLATION": "A",
				"NULLABLE": "", "INDEX_TYPE": "BTREE", "COMMENT": "", "INDEX_COMMENT": k.index.Comment,
				"IS_VISIBLE": "YES"})
			if k.index.Unique {
				r["NON_UNIQUE"] = 0
			}
			if c.ForIndex {
				r["EXPRESSION"] = backticks.expression(t, c.Generated.Expr)
				delete(r, "COLUMN_NAME")
			}
			if !k.index.Ordinary() {
				r["INDEX_TYPE"] = k.index.Kind.SQL()
				delete(r, "COLLATION")
			}
			if part.Desc {
				r["COLLATION"] = "D"
			}
			if part.Prefix > 0 {
				r["SUB_PART"] = part.Prefix
			}
			if !c.NotNull {
				r["NULLABLE"] = "YES"
			}
			rows = append(rows, r)
		}
	}
	return rows
}

// constraint returns a row that names a constraint and its table.
func constraint(t *ddl.Table, name string, r row) row {
	r["CONSTRAINT_CATALOG"], r["CONSTRAINT_SCHEMA"] = catalogName, t.Namespace
	r["CONSTRAINT_NAME"] = name
	return about(t.Namespace, t.Shown(), r)
}

// foreignKey is a foreign key with the names that it refers to.
type foreignKey struct {
	*ddl.ForeignKey
	columns []int      // positions in the child
	parent  *ddl.Table // nil while it does not exist
	// parentName and parentColumns are display names if the parent exists.
	parentName    string
	parentColumns []string
}

// foreignKeys returns the keys of t, except those towards a table that is hidden from the caller.
func (l *Lister) foreignKeys(t *ddl.Table) (keys []foreignKey) {
	for _, k := range t.VerifiedForeignKeys() {
		fk := foreignKey{ForeignKey: &k, columns: t.ForeignKeyColumns(&k),
			parentName: string(k.Parent), parentColumns: slices.Clone(k.ParentColumns)}
		ns, name := t.ParentOf(&k)
		if parent, err := l.Rights.Catalog.Table(ns, string(name)); err == nil {
			if !l.Rights.MaySee(parent) {
				continue
			}
			fk.parent, fk.parentName = parent, parent.Shown()
			for i, column := range k.ParentColumns {
				if position := parent.Column(column); position >= 0 {
					fk.parentColumns[i] = parent.Columns[position].Shown()
				}
			}
		}
		keys = append(keys, fk)
	}
	return keys
}

func constraintRows(l *Lister, t *ddl.Table) (rows []row) {
	add := func(name, kind string) {
		rows = append(rows, constraint(t, name, row{"CONSTRAINT_TYPE": kind, "ENFORCED": "YES"}))
	}
	for _, k := range keysOf(t) {
		if k.name == primaryName {
			add(k.name, "PRIMARY KEY")
		} else if k.index.Unique {
			add(k.name, "UNIQUE")
		}
	}
	for _, k := range l.foreignKeys(t) {
		add(k.Name, "FOREIGN KEY")
	}
	for _, c := range t.VerifiedChecks() {
		add(c.Shown(), "CHECK")
	}
	return rows
}

func keyColumnRows(l *Lister, t *ddl.Table) (rows []row) {
	usage := func(name string, i, position int) row {
		return constraint(t, name, row{"COLUMN_NAME": t.Columns[position].Shown(),
			"ORDINAL_POSITION": i + 1})
	}
	for _, k := range keysOf(t) {
		for i, position := range k.columns {
			if k.index.Unique && !t.Columns[position].ForIndex {
				rows = append(rows, usage(k.name, i, position))
			}
		}
	}
	for _, k := range l.foreignKeys(t) {
		for i, position := range k.columns {
			r := usage(k.Name, i, position)
			r["REFERENCED_TABLE_SCHEMA"], _ = t.ParentOf(k.ForeignKey)
			r["REFERENCED_TABLE_NAME"] = k.parentName
			r["POSITION_IN_UNIQUE_CONSTRAINT"], r["REFERENCED_COLUMN_NAME"] = i+1, k.parentColumns[i]
			rows = append(rows, r)
		}
	}
	return rows
}

func referentialRows(l *Lister, t *ddl.Table) (rows []row) {
	for _, k := range l.foreignKeys(t) {
		r := constraint(t, k.Name, row{"UNIQUE_CONSTRAINT_CATALOG": catalogName, "MATCH_OPTION": "NONE",
			"UPDATE_RULE": k.OnUpdate.Rule(), "DELETE_RULE": k.OnDelete.Rule()})
		r["UNIQUE_CONSTRAINT_SCHEMA"], _ = t.ParentOf(k.ForeignKey)
		r["REFERENCED_TABLE_NAME"] = k.parentName
		if name := k.parentKey(); name != "" {
			r["UNIQUE_CONSTRAINT_NAME"] = name
		}
		rows = append(rows, r)
	}
	return rows
}

// parentKey returns the name of the parent's key that starts with the referenced columns, or "".
func (k *foreignKey) parentKey() string {
	if k.parent == nil {
		return ""
	}
	for _, candidate := range keysOf(k.parent) {
		leading := candidate.columns[:min(len(candidate.columns), len(k.ParentColumns))]
		if slices.EqualFunc(leading, k.ParentColumns, func(position int, name string) bool {
			return k.parent.Columns[position].Name == name
		}) {
			return candidate.name
		}
	}
	return ""
}

func checkRows(_ *Lister, t *ddl.Table) (rows []row) {
	for _, c := range t.VerifiedChecks() {
		rows = append(rows,
			constraint(t, c.Shown(), row{"CHECK_CLAUSE": backticks.expression(t, c.Expr)}))
	}
	return rows
}
