package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// A view is bound like a query in FROM, from its own text and in its own namespace. Its literals
// become further arguments of the statement; see [rel.Statement.ViewArgs]. Positions in its text
// mean nothing to the client, so its tables and errors get the position of the view's name.

const (
	maxViewDepth = 16  // views that are defined in terms of each other
	maxViewUses  = 256 // in one statement, including those in other views

	viewBytesPerToken = 200 // estimates the memory for parsing
)

// viewFrame is a view whose query is being bound.
type viewFrame struct {
	view   *ddl.View
	parent *viewFrame
	depth  int
	pos    syntax.Pos // of the outermost view's name in the statement
	offset int        // the same position, in bytes
	asOf   *expr.Expr // see binder.asOf
}

// namespace returns the namespace of table names that have none.
func (b *binder) namespace() ident.NamespaceID {
	if b.inView != nil {
		return b.inView.view.Namespace
	}
	return b.Env.Namespace
}

// lookUpView returns the view that a name refers to, or nil.
func (b *binder) lookUpView(n *syntax.TableName) *ddl.View {
	if b.lookUpTemporary(n) != nil {
		return nil
	}
	ns := cmp.Or(ident.NamespaceID(n.Namespace), b.namespace())
	return b.Env.Catalog.View(ns, ident.TableName(n.Name.Name))
}

// view binds a reference to a view.
func (b *binder) view(name *syntax.TableName, v *ddl.View) relation {
	if err := b.checkViewUse(name, v); err != nil {
		b.fail(name.Name.Pos, err)
		return relation{node: b.oneRow()}
	}
	b.noteSource(name, v.Namespace, v.Name)
	b.out.Views = append(b.out.Views, v)
	frame := &viewFrame{view: v, depth: 1, pos: name.Name.Pos, offset: b.text.Offset(name.Name.Pos)}
	frame.asOf = b.asOf(name)
	if outer := b.inView; outer != nil {
		frame.parent, frame.depth, frame.pos, frame.offset = outer, outer.depth+1, outer.pos, outer.offset
	}
	q := b.viewQuery(frame)
	if b.Err() != nil {
		return relation{node: b.oneRow()}
	}
	names := make([]syntax.Ident, len(v.Columns))
	for i, label := range v.Columns {
		names[i] = syntax.Ident{Name: strings.ToLower(label), Written: label}
	}
	alias := name.Alias
	if alias.Name == "" {
		alias = name.Name
	}
	r := b.derived(q, alias, names, false)
	r.node.Op.(*rel.Derived).View = true
	src := r.sources[0]
	if name.Alias.Name == "" {
		src.namespace = string(v.Namespace)
	}
	for i, c := range src.columns {
		c.origin = q.columns[i].stored()
	}
	for _, i := range q.result.Key {
		src.columns[i].viewKey, src.key = true, append(src.key, src.columns[i].expr)
	}
	return r
}

func (b *binder) checkViewUse(name *syntax.TableName, v *ddl.View) error {
	if err := b.Env.OpenView(v); err != nil {
		return err
	}
	depth, uses := 0, len(b.out.Views)
	if b.inView != nil {
		depth = b.inView.depth
	}
	if b.defining != nil { // it will count whenever it is read
		depth, uses = depth+1, uses+1
	}
	switch {
	case b.writes[name]:
		return unsupported("view %s is read-only; write to its table instead", v.FullName())
	case name.Owner == syntax.ValueOwner:
		return unsupported("view %s cannot be read with @user(value) or @group(value); name the "+
			"view's tables instead", v.FullName())
	case name.Owner != syntax.DefaultOwner:
		return unsupported("the name of view %s cannot contain an owner; name the view's tables "+
			"instead, or select the owner of the whole request with EXECUTE AS USER or EXECUTE IN GROUP",
			v.FullName())
	case b.policyOf != nil:
		return unsupported("a policy cannot read view %s; read its tables instead", v.FullName())
	case b.defining != nil && b.defining.view.FullName() == v.FullName():
		return unsupported("view %s cannot read itself, directly or through other views", v.FullName())
	case depth >= maxViewDepth:
		return unsupported("views can be nested at most %d deep; simplify them", maxViewDepth)
	case uses >= maxViewUses:
		return unsupported("a statement can read views at most %d times; simplify it", maxViewUses)
	}
	return nil
}

// viewQuery parses and binds the query of a view. The result is valid only if b.Err returns nil.
func (b *binder) viewQuery(frame *viewFrame) *query {
	outerText, outerPinned, calls := b.text, b.literalsPinned, len(b.out.SessionCalls)
	defer func() { b.text, b.literalsPinned, b.inView = outerText, outerPinned, frame.parent }()
	b.inView, b.literalsPinned = frame, true // its literals never change
	text, err := syntax.ScanView(frame.view.Query, len(b.Args))
	if err != nil {
		b.fail(0, err)
		return nil
	}
	if !b.Grow(viewBytesPerToken*text.NumTokens() + len(text.SQL)) {
		return nil
	}
	tree, err := syntax.Parse(text)
	if err == nil && tree.Query == nil {
		err = invalid("its query is not a SELECT")
	}
	if err != nil {
		b.fail(0, err)
		return nil
	}
	defer func(outer expr.Rules) { b.Rules = outer }(b.Rules)
	b.Rules = b.rulesFor(tree, origin{view: frame.view})
	b.enterText(text)
	q := b.query(tree.Query, nil, false)
	if want := len(frame.view.Columns); b.Err() == nil && len(q.columns) != want {
		b.fail(0, invalid("its query now has %d columns instead of %d", len(q.columns), want))
	}
	for i := calls; i < len(b.out.SessionCalls); i++ {
		b.out.SessionCalls[i].Pos = frame.pos
	}
	return q
}

// enterText makes stored SQL the text that is being bound, and adds its literals to the arguments.
func (b *binder) enterText(text *syntax.Text) {
	if b.out.ViewArgs == nil {
		b.out.FirstViewArg = len(b.Args)
	}
	b.out.ViewArgs = append(b.out.ViewArgs, text.Literals()...)
	b.text, b.Args = text, slices.Concat(b.Args, text.Literals())
}

// explain returns an error in the view's query at the position of the view's name. If the
// definition no longer fits its tables, the message says so.
func (f *viewFrame) explain(err error) error {
	e := *fault.From(err)
	switch e.Code {
	case fault.TableNotFound, fault.NamespaceNotFound, fault.ColumnNotFound, fault.InvalidSQL:
		e = *f.view.Invalid(err)
	case fault.Unsupported:
	default:
		return err // callers may compare it
	}
	e.Position = f.offset
	return &e
}

// stored returns the table's column that c shows unchanged, or nil.
func (c *column) stored() *ddl.Column {
	switch {
	case c.table == nil:
		return c.origin
	case c.position < len(c.table.Def.Columns):
		return &c.table.Def.Columns[c.position]
	}
	return &systemColumns[c.position-len(c.table.Def.Columns)]
}
