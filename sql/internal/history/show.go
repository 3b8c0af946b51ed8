package history

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// ShowColumns returns the columns of Show.
func ShowColumns() []result.Column {
	return append(PendingColumns(),
		result.Column{Name: "label", Kind: value.Text},
		result.Column{Name: "author", Kind: value.Text},
		result.Column{Name: "changed_at", Kind: value.Timestamp, NotNull: true})
}

// Show returns the rows of SHOW CHANGES.
func Show(f *expr.Frame, n *ast.ShowChanges) (rows [][]value.Value, err error) {
	q := &listing{frame: f, label: n.Label, limit: n.Limit, seen: make(map[part]bool)}
	if n.Limit >= 0 {
		q.limit = max(n.Limit+n.Offset, 1)
	}
	if n.In.Name != "" {
		err = q.addNamed(n.In)
	} else {
		err = q.addAllTables()
	}
	if err == nil && n.Label != "" {
		err = q.addOtherOwners()
	}
	if err != nil {
		return nil, err
	}
	list := q.changes
	slices.SortFunc(list, func(a, b *change) int { return cmp.Compare(a.last, b.last) })
	if n.Limit >= 0 {
		list = list[:max(int64(len(list))-n.Offset, 0)]
		list = list[max(int64(len(list))-n.Limit, 0):]
	}
	for _, c := range list {
		shown, err := c.show()
		if err != nil || !f.Grow(expr.SizeOf(shown)) || !f.Tick() {
			return nil, cmp.Or(err, f.Err())
		}
		rows = append(rows, shown)
	}
	return rows, nil
}

// listing collects the changes of several tables.
type listing struct {
	frame *expr.Frame
	label string
	limit int64      // for each table
	only  *ddl.Table // nil for all tables

	seen    map[part]bool
	changes []*change
}

// add adds the changes of one author, or of all for "".
func (q *listing) add(def *ddl.Table, owner, author ident.UserID) error {
	if !def.PerUser() {
		owner = ""
	}
	if q.seen[part{def.ID, owner}] {
		return nil
	}
	q.seen[part{def.ID, owner}] = true
	l, err := openLog(q.frame, def, owner)
	if err == nil {
		err = def.RequireHistory()
	}
	if err != nil {
		return err
	}
	if l.hidesOrigins() && q.label != "" { // a search would reveal the labels of others
		author = q.frame.Env.Author()
	}
	list, err := l.newest(q.label, author, q.limit)
	q.changes = append(q.changes, list...)
	return err
}

func (q *listing) addNamed(name ast.TableRef) (err error) {
	env := q.frame.Env
	ns := cmp.Or(name.Namespace, env.Namespace)
	if ns == "" {
		return fault.New(fault.NamespaceNotFound, "no namespace is selected for table %s; write "+
			"namespace.%[1]s or select a namespace with USE", name.Name).WithMySQL(fault.MySQLNoDatabase)
	}
	if q.only, err = env.Catalog.Table(ns, string(name.Name)); err != nil {
		return err
	}
	if !q.only.HasColdTier() {
		return q.only.RequireHistory()
	}
	return q.add(q.only, homeOwner(q.frame), "")
}

// addAllTables adds the tables that the caller may read. SHARED tables belong to no user or group,
// so they are left out for those.
func (q *listing) addAllTables() error {
	env := q.frame.Env
	withShared := env.User == "" && env.Group == ""
	for _, def := range env.Catalog.All() {
		if def.History == 0 || def.State != ddl.Ready || !def.PerUser() && !withShared {
			continue
		}
		if now, err := env.Catalog.Table(def.Namespace, string(def.Name)); err != nil || now != def {
			continue // a rewrite has replaced it
		}
		if err := q.add(def, homeOwner(q.frame), ""); err != nil && !isDenied(err) {
			return err
		}
	}
	return nil
}

// addOtherOwners adds the caller's own changes with the label, wherever they were made.
func (q *listing) addOtherOwners() error {
	env := q.frame.Env
	notes, err := readNotes(q.frame, q.label)
	if err != nil {
		return err
	}
	for _, n := range notes {
		def, ok := env.Catalog.TableByID(n.Table)
		if n.Use != labels.WithHistory || !ok || def.History == 0 || def.State != ddl.Ready ||
			q.only != nil && q.only.ID != def.ID {
			continue
		}
		err := q.add(def, n.storedWith, env.Author())
		if err != nil && !isDenied(err) && !fault.Is(err, fault.GroupNotFound) &&
			!fault.Is(err, fault.UserNotFound) {
			return err
		}
	}
	return nil
}

// isDenied reports whether err says that the caller may not read a table.
func isDenied(err error) bool {
	return fault.Is(err, fault.PermissionDenied) || fault.Is(err, fault.TableNotFound)
}

// hidesOrigins reports whether the caller may not learn who else has changed the rows.
func (l *changeLog) hidesOrigins() bool { return l.Redacts && !l.def.PerUser() }

var operations = map[row.Op]string{row.Insert: "INSERT", row.Update: "UPDATE", row.Delete: "DELETE"}

// show returns the change as a row of SHOW CHANGES.
func (c *change) show() ([]value.Value, error) {
	l, origin := c.log, c.origin
	before, err := c.before()
	if err != nil {
		return nil, err
	}
	after, err := c.after()
	if err != nil {
		return nil, err
	}
	hideOld, hideNew, err := c.redactions(before, after)
	if err != nil {
		return nil, err
	}
	if l.hidesOrigins() && origin.Author != l.frame.Env.Author() {
		origin = row.Origin{}
	}
	oldRow, err1 := rowObject(l.def, before, hideOld)
	newRow, err2 := rowObject(l.def, after, hideNew)
	return []value.Value{
		value.NewText(tableName(l.frame, l.def, l.Owner)), value.NewText(operations[c.op]),
		oldRow, newRow, result.TextOrNull(origin.Label), result.TextOrNull(origin.Author),
		value.NewTimestamp(c.last.Time()),
	}, cmp.Or(err1, err2)
}

// redactions reports of which images the caller gets only the key. Old versions need the same right
// as deleted rows, except in the caller's own changes, which an undo would show anyway.
func (c *change) redactions(before, after []value.Value) (hideOld, hideNew bool, err error) {
	l, caller := c.log, c.log.frame.Env.Author()
	if !l.Redacts || c.origin.Author == caller && c.origin.Kind != row.ByDefiner {
		return false, false, nil
	}
	isAuthor := func(vals []value.Value) bool {
		i := l.def.AuthorColumn()
		return i >= 0 && vals != nil && vals[i] == value.NewText(string(caller))
	}
	present, _, err := l.Store.Peek(l.frame.Env.View, l.Owner, c.pk)
	return !isAuthor(before), !isAuthor(after) && present.Seq != c.last, err
}

// rowObject returns a row as a JSON object, or NULL for nil. It has the columns of SELECT *, except
// for those that the server fills with vectors.
func rowObject(def *ddl.Table, vals []value.Value, onlyKey bool) (_ value.Value, err error) {
	if vals == nil {
		return value.NullValue, nil
	}
	text := []byte{'{'}
	for i, v := range vals {
		c := &def.Columns[i]
		if c.Invisible || c.Embed != nil {
			continue
		}
		if len(text) > 1 {
			text = append(text, ',')
		}
		if onlyKey && !def.IsKey(i) {
			v = value.NullValue
		}
		text, err = value.AppendJSON(append(value.AppendJSONString(text, c.Shown()), ':'), v)
		if err != nil {
			return value.NullValue, err
		}
	}
	return value.NewString(value.JSON, string(append(text, '}'))), nil
}
