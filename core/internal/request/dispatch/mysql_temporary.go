package dispatch

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// One host has all temporary tables of a MySQL session, and the session knows their names. It sends
// that host every statement that may use them, and every transaction; see
// docs/adr/0080-temporary-tables.md.

type temporaryTables struct {
	host  *host // nil if there are none
	names []sessionwire.TableName
	// lost are the tables that went with their host. Their names stay in use until the client drops
	// them, or its statements would reach the permanent tables that they hid.
	lost []sessionwire.TableName
}

// update follows a statement that may have created or dropped tables on h.
func (t *temporaryTables) update(h *host) {
	if t.host, t.names = nil, nil; h.state.Temporary != nil {
		t.host, t.names = h, *h.state.Temporary
	}
	t.lost = slices.DeleteFunc(t.lost, func(n sessionwire.TableName) bool {
		return slices.Contains(t.names, n)
	})
}

// lose is called when a host is closed.
func (t *temporaryTables) lose(h *host) {
	if t.host == h {
		*t = temporaryTables{lost: t.all()}
	}
}

func (t *temporaryTables) all() []sessionwire.TableName { return slices.Concat(t.names, t.lost) }

// saysTemporary reports whether st is CREATE TEMPORARY TABLE or DROP TEMPORARY TABLE.
func saysTemporary(st *dialect.Statement) bool {
	switch n := st.Node.(type) {
	case *ast.CreateTable:
		return n.Temporary
	case *ast.DropTables:
		return n.Temporary
	}
	return false
}

// usesTemporary reports whether a statement has to run where the temporary tables are. It refuses
// one that names such a table but cannot use it.
func (m *mysqlRequest) usesTemporary(st *dialect.Statement) (bool, error) {
	if name := m.mentions(st, m.temporary.lost); name != nil {
		return false, fault.New(fault.TableNotFound, "temporary table %s.%s was lost, because the "+
			"node that had it stopped responding; create it again, or drop it", name.Namespace, name.Name)
	}
	if saysTemporary(st) {
		return true, nil
	}
	name := m.mentions(st, m.temporary.names)
	if name == nil || acceptsTemporary(st) {
		return name != nil, nil
	}
	advice := "use a permanent table with another name"
	switch n := st.Node.(type) {
	case *ast.RenameTables:
		advice = "use ALTER TABLE ... RENAME TO"
	case *ast.CreateTable:
		if len(n.ForeignKeys) == 0 {
			advice = "list the new table's columns, then use INSERT ... SELECT"
		}
	}
	return false, fault.New(fault.Unsupported, "%s cannot use the temporary table %s.%s; %s",
		st.Kind, name.Namespace, name.Name, advice)
}

// acceptsTemporary reports whether a statement without the word TEMPORARY can use such a table.
func acceptsTemporary(st *dialect.Statement) bool {
	switch st.Kind {
	case dialect.DropTable, dialect.TruncateTable, dialect.CreateIndex, dialect.DropIndex,
		dialect.ShowCreateTable, dialect.DescribeTable, dialect.ShowIndexes, dialect.AlterTable:
		return true
	case dialect.Explain:
		n, ok := st.Node.(*ast.Explain)
		return ok && !n.Live
	}
	return isPlanned(st.Kind)
}

// mentions returns one of the names that a statement may refer to, or nil. It never misses one in a
// statement that acceptsTemporary, but may take a column or an alias for a table.
func (m *mysqlState) mentions(
	st *dialect.Statement, names []sessionwire.TableName,
) *sessionwire.TableName {
	if len(names) == 0 || !st.MySQL.UsesTables || st.Kind.Info().Class == dialect.Transaction {
		return nil
	}
	find := func(refs ...ast.TableRef) *sessionwire.TableName {
		for _, ref := range refs {
			if i := slices.Index(names, m.nameOf(ref)); i >= 0 {
				return &names[i]
			}
		}
		return nil
	}
	switch n := st.Node.(type) {
	case *ast.ShowCatalog:
		return find(ast.TableRef{Namespace: n.Namespace, Name: n.Name})
	case *ast.DropTables:
		return find(n.Tables...)
	case *ast.RenameTables:
		return find(transaction.AlteredTables(st)...)
	case *ast.CreateTable, *ast.CreateView, *ast.DropView: // a temporary table may hide their names
	case ast.AboutTable:
		ns, table := n.Target()
		if name := find(ast.TableRef{Namespace: ns, Name: table}); name != nil || acceptsTemporary(st) {
			return name
		}
	}
	text := plan.Summarize(st.Text)
	i := slices.IndexFunc(names, func(n sessionwire.TableName) bool {
		return n.Namespace == m.database && text.Mentions("", string(n.Name)) ||
			text.Mentions(string(n.Namespace), string(n.Name))
	})
	switch {
	case i < 0:
		return nil
	case acceptsTemporary(st): // a wrong guess costs less than parsing every query twice
		return &names[i]
	}
	return find(referencedTables(st)...)
}

func (m *mysqlState) nameOf(ref ast.TableRef) sessionwire.TableName {
	return sessionwire.TableName{Namespace: cmp.Or(ref.Namespace, m.database), Name: ref.Name}
}

// referencedTables returns the tables that one of KalamDB's own statements uses, beside its target.
func referencedTables(st *dialect.Statement) (refs []ast.TableRef) {
	texts := []string{st.Text}
	switch n := st.Node.(type) {
	case *ast.Subscribe:
		texts[0] = n.Query
	case *ast.CreateView:
		texts[0] = n.Query
	case *ast.CreateTable:
		if texts = nil; n.Query != nil {
			texts = []string{n.Query.Text}
		} else if n.Like != nil {
			refs = append(refs, *n.Like)
		}
		for _, key := range n.ForeignKeys {
			refs = append(refs, ast.TableRef{Namespace: key.ParentNamespace, Name: key.Parent})
		}
	case *ast.CreateProcedure:
		for _, step := range n.Steps {
			texts = append(texts, step.SQL)
		}
	case *ast.CreateFlow:
		refs = append(refs, n.Table)
		for _, step := range n.Steps {
			if texts = append(texts, step.SQL); step.Generate != nil {
				refs = append(refs, step.Generate.Into.Table)
			} else if step.HTTP != nil && step.HTTP.Stream != nil {
				refs = append(refs, step.HTTP.Stream.Table)
			}
		}
	}
	for _, text := range texts {
		for _, t := range plan.Summarize(text).Uses().Tables {
			if t.Owner == "" {
				refs = append(refs, ast.TableRef{Namespace: t.Namespace, Name: ident.TableName(t.Name)})
			}
		}
	}
	return refs
}

// forgetLostTables reports whether st is a DROP of only lost tables, and then frees their names.
func (m *mysqlState) forgetLostTables(st *dialect.Statement) bool {
	if len(m.temporary.lost) == 0 || st.Kind != dialect.DropTable {
		return false
	}
	left := slices.Clone(m.temporary.lost)
	for _, ref := range transaction.AlteredTables(st) {
		i := slices.Index(left, m.nameOf(ref))
		if i < 0 {
			return false
		}
		left = slices.Delete(left, i, i+1)
	}
	m.temporary.lost = left
	return true
}

// bindOnHost describes a statement that may use temporary tables. If they are on another node, its
// columns are only known once it runs.
func (m *mysqlState) bindOnHost(st Statement, bind func(Statement) error) error {
	h := m.temporary.host
	if h == nil || h.local == nil || m.mentions(st.Parsed, m.temporary.lost) != nil {
		return nil
	}
	st.State, st.Request.Hosted = &h.local.state, &sessionwire.Options{Temporary: true}
	st.State.Lock()
	defer st.State.Unlock()
	return bind(st)
}

// notWithTemporary is the error of a statement that needs another node than its temporary tables.
func notWithTemporary(elsewhere error) error {
	return fault.New(fault.CrossShardTransaction, "the statement cannot run on the node that has "+
		"this connection's temporary tables: %v; use a permanent table", elsewhere)
}
