package plan

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// execution is one run of a plan: everything that is of one user and one
// statement. It is used by one goroutine.
type execution struct {
	*plan
	text      source
	env       *result.Env
	user      ident.UserID
	users     []ident.UserID // whose rows are read one after another, of ns.groups.t
	store     table.Table
	reader    *row.Reader // of the last record of an earlier schema version
	read      int64
	rowMemory int64 // bytes charged for the largest row so far
	result    result.Result
	rows      rows
}

// run executes p. It returns false when the engine has to, which it does for
// every error of the caller's.
func (p *plan) run(ctx context.Context, text source, env *result.Env) (
	res *result.Result, handled bool, err error,
) {
	if len(env.Params) != p.params {
		return nil, false, nil
	}
	x := &execution{plan: p, text: text, env: env}
	if !x.open() {
		return nil, false, nil
	}
	x.result.RowsRead = x.rowsRead
	switch p.verb {
	case selectRows:
		handled, err = x.selectRows(ctx)
	case insertRows:
		handled, err = x.insert()
	case updateRow:
		handled, err = x.update(ctx)
	case deleteRow:
		handled, err = x.delete(ctx)
	}
	if err != nil {
		return nil, true, fault.From(err)
	}
	if !handled {
		return nil, false, nil
	}
	return &x.result, true, nil
}

func (x *execution) rowsRead() int64 { return x.read }

// open finds out whose rows are meant, checks the caller's rights to them, and
// opens the partition that holds them.
func (x *execution) open() bool {
	var named ident.UserID
	var err error
	if x.def.PerUser() {
		switch x.owner {
		case ownerNamed:
			named, err = ident.ParseUserID(x.text.toks[x.ownerToken].Name(x.text.src))
		case ownerActing:
			named, err = x.env.ActingUser()
		}
	}
	if x.owner == ownerEvery {
		x.users, err = x.env.OpenGroups(x.def.Bare)
		return err == nil
	}
	if err == nil {
		x.user, err = x.env.Open(x.def, named, x.verb != selectRows)
	}
	return err == nil && x.openFor(x.user)
}

// openFor opens the partition that holds an owner's rows.
func (x *execution) openFor(owner ident.UserID) bool {
	part, ok := x.shards.of(owner)
	x.user, x.store = owner, table.Table{Part: part, Cold: x.env.Cold}
	return ok
}

// eachOwner calls read for each owner whose rows the plan reads.
func (x *execution) eachOwner(read func() error) error {
	if x.owner != ownerEvery {
		return read()
	}
	for _, owner := range x.users {
		if !x.openFor(owner) {
			return fault.New(fault.TransactionConflict, "table %s was dropped or truncated while the "+
				"statement ran; run it again", x.def.FullName())
		}
		if err := read(); err != nil {
			return err
		}
	}
	return nil
}

// value returns the value of an operand; false leaves it to the engine.
func (x *execution) value(o operand) (value.Value, bool) {
	switch o.form {
	case formLiteral:
		return x.literal(o)
	case formParam:
		return x.env.Params[o.at], true
	case formConstant:
		if o.constant == constNull {
			return value.NullValue, true
		}
		return value.NewBool(o.constant == constTrue), true
	case formCall:
		if o.call == ddl.FuncNow { // as a function it has whole seconds
			now := x.env.Now.UTC().Truncate(time.Second)
			return value.NewInt(value.DateTime, now.UnixMicro()), true
		}
		v, err := x.env.Generate(o.call)
		return v, err == nil
	}
	return value.Value{}, false
}

func (x *execution) literal(o operand) (value.Value, bool) {
	t := x.text.toks[o.at]
	text := t.Text(x.text.src)
	switch {
	case t.Kind == dialect.String:
		if o.negative || strangeEscape(text) {
			return value.Value{}, false
		}
		return value.NewText(dialect.UnquoteString(text)), true
	case len(text) > 1 && text[0] == '0' && text[1]|0x20 == 'x', text[len(text)-1] == '.':
		return value.Value{}, false
	case o.negative:
		text = "-" + text
	}
	return result.Number(text)
}

// strangeEscape reports whether a string has an escape that lexers read in
// different ways.
func strangeEscape(s string) bool {
	for {
		i := strings.IndexByte(s, '\\')
		if i < 0 || i+1 >= len(s) {
			return false
		}
		if strings.IndexByte(`0bnrtZ'"\`, s[i+1]) < 0 {
			return true
		}
		s = s[i+2:]
	}
}

// appendKey appends the encoding of a key column's value. It returns false for
// a value that the engine would convert before it compares.
func (x *execution) appendKey(dst []byte, k keyPart) ([]byte, bool) {
	v, ok := x.value(k.value)
	if !ok {
		return dst, false
	}
	switch kind := k.column.Type.Kind; kind {
	case value.Int8, value.Int16, value.Int32, value.Int64,
		value.Uint8, value.Uint16, value.Uint32, value.Uint64:
		if v.Kind() != value.Int64 && v.Kind() != value.Uint64 {
			return dst, false
		}
	case value.Text:
		if v.Kind() != value.Text {
			return dst, false
		}
		if n := k.column.Type.Length; n > 0 && len(v.Str()) > n {
			return dst, false
		}
	case value.UUID:
		if v.Kind() == value.Text {
			u, err := value.Parse(value.UUID, v.Str())
			if err != nil || u.Text() != v.Str() {
				return dst, false
			}
		} else if v.Kind() != value.UUID {
			return dst, false
		}
	case value.Enum: // only an equal one: labels have an order of their own
		at := slices.Index(k.column.Type.Labels, v.Str())
		if v.Kind() != value.Text || at < 0 {
			return dst, false
		}
		return value.AppendKey(dst, value.NewEnum(at+1, v.Str())), true
	case value.Date, value.DateTime, value.Timestamp:
		if v.Kind() == value.Text {
			u, err := value.Parse(kind, v.Str())
			if err != nil || u.Text() != v.Str() {
				return dst, false
			}
		} else if kind == value.Date || v.Kind() != value.DateTime && v.Kind() != value.Timestamp {
			return dst, false
		}
	default:
		return dst, false
	}
	v, err := value.Convert(k.column.Type.Kind, v)
	if err != nil {
		return dst, false
	}
	return value.AppendKey(dst, v), true
}

// noRows are the rows of a statement that only writes.
type noRows struct{}

// Next implements result.Rows.
func (noRows) Next(context.Context) ([]value.Value, error) { return nil, io.EOF }

// Close implements result.Rows.
func (noRows) Close() error { return nil }
