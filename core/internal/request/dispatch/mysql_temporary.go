package dispatch

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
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
		if reader := m.manager.Reader; !reader.Alone() && !reader.Remote.Enabled() {
			return false, fault.New(fault.Unsupported,
				"temporary tables need release 0.4 on every node; upgrade the other nodes first")
		}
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
	text := st.Text
	switch n := st.Node.(type) {
	case *ast.Subscribe:
		text = n.Query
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
	// The text has passed the session's limits already.
	tokens, err := dialect.Lex(text, dialect.Limits{MaxBytes: len(text), MaxTokens: math.MaxInt})
	if err != nil {
		return &names[0]
	}
	var found *sessionwire.TableName
	eachTableName(text, tokens, acceptsTemporary(st), func(ref ast.TableRef) bool {
		found = find(ref)
		return found == nil
	})
	return found
}

func (m *mysqlState) nameOf(ref ast.TableRef) sessionwire.TableName {
	return sessionwire.TableName{Namespace: cmp.Or(ref.Namespace, m.database), Name: ref.Name}
}

// Words that a table's name follows, and those that end a list of tables.
var (
	beforeTables = []string{"from", "join", "straight_join", "into", "update", "references", "like",
		"on", "table"}
	afterTables = []string{"select", "where", "set", "values", "group", "order", "having", "limit"}
)

// eachTableName calls yield with the names in a text, until it returns false: with all of them, or
// with those that stand where a table's does.
func eachTableName(text string, tokens []dialect.Token, all bool, yield func(ast.TableRef) bool) {
	isName := func(i int) bool {
		return i < len(tokens) &&
			(tokens[i].Kind == dialect.Identifier || tokens[i].Kind == dialect.QuotedIdentifier)
	}
	name := func(i int) string { return strings.ToLower(tokens[i].Name(text)) }
	var outer []bool // inList, for each open parenthesis
	expectsTable, inList := false, false
	for i := 0; i < len(tokens); i++ {
		switch t := tokens[i]; {
		case t.Kind == dialect.LeftParen:
			outer, inList = append(outer, inList), expectsTable
		case t.Kind == dialect.RightParen && len(outer) > 0:
			outer, inList, expectsTable = outer[:len(outer)-1], outer[len(outer)-1], false
		case !isName(i):
			expectsTable = inList && t.Kind == dialect.Comma
		default:
			word := name(i)
			ref := ast.TableRef{Name: ident.TableName(word)}
			if isName(i+2) && tokens[i+1].Kind == dialect.Dot {
				if all && !yield(ref) { // as in DELETE t.* or t.column
					return
				}
				ref = ast.TableRef{Namespace: ident.NamespaceID(word), Name: ident.TableName(name(i + 2))}
			}
			if (all || expectsTable) && !yield(ref) {
				return
			}
			isWord := t.Kind == dialect.Identifier
			// The name after CREATE TABLE or CREATE TEMPORARY TABLE is a new one.
			expectsTable = isWord && slices.Contains(beforeTables, word) && (word != "table" || i > 2)
			inList = isWord && word == "from" || inList && !(isWord && slices.Contains(afterTables, word))
		}
	}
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
