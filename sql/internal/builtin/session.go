package builtin

import (
	cryptorand "crypto/rand"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// version starts like that of MySQL, because clients choose their SQL by it.
const version = "8.0.40-KalamDB"

var userIDType = expr.Type{Kind: value.Text, Collation: expr.OfUserID}

// timeAndChanceFunctions depend on the time or on chance.
var timeAndChanceFunctions = []Def{
	clockFunction("now", expr.DateTime), clockFunction("current_timestamp", expr.DateTime),
	clockFunction("localtime", expr.DateTime), clockFunction("localtimestamp", expr.DateTime),
	clockFunction("utc_timestamp", expr.DateTime), clockFunction("sysdate", expr.DateTime),
	clockFunction("curtime", expr.Time), clockFunction("current_time", expr.Time),
	clockFunction("utc_time", expr.Time),
	clockFunction("curdate", expr.Date), clockFunction("current_date", expr.Date),
	clockFunction("utc_date", expr.Date),

	newIdentifier("snowflake_id", expr.BigInt, generator(ddl.FuncSnowflake)),
	newIdentifier("ulid", expr.Text, generator(ddl.FuncULID)),
	newIdentifier("uuid_v7", expr.Text, func(f *expr.Frame, _ []value.Value) value.Value {
		return uuidText(f.Env.Gen.UUIDv7())
	}),
	newIdentifier("uuid", expr.Text, randomUUID),
	fixed(expr.Func{Name: "random_bytes", Volatile: true, Unary: randomBytes}, expr.Bytes, 1, 1,
		expr.BigInt),
	{Name: "rand", Max: 1, Session: true, Build: buildRand},
}

// IsTimeOrChance reports whether a function's result depends only on the time or on chance.
func IsTimeOrChance(name string) bool {
	return name == "unix_timestamp" ||
		slices.ContainsFunc(timeAndChanceFunctions, func(d Def) bool { return d.Name == name })
}

// sessionFunctions depend on the session.
var sessionFunctions = []Def{
	ofSession("current_user", userIDType, generator(ddl.FuncCurrentUserID)),
	ofSession("current_user_id", userIDType, generator(ddl.FuncCurrentUserID)),
	ofSession("current_role", expr.Text, func(f *expr.Frame, _ []value.Value) value.Value {
		return value.NewText(string(f.Env.Role))
	}),
	ofSession("group_role", expr.Text, func(f *expr.Frame, _ []value.Value) value.Value {
		if f.Env.GroupRole == "" {
			return value.NullValue
		}
		return value.NewText(string(f.Env.GroupRole))
	}),
	ofSession("current_namespace", expr.Text, func(f *expr.Frame, _ []value.Value) value.Value {
		if f.Env.Namespace == "" {
			return value.NullValue
		}
		return value.NewText(string(f.Env.Namespace))
	}),
	ofSession("version", expr.Text, func(f *expr.Frame, _ []value.Value) value.Value {
		if f.Env.MySQL != nil {
			return value.NewText(result.MySQLVersion)
		}
		return value.NewText(version)
	}),
	{Name: LastInsertID, Max: 1, Session: true, Build: buildLastInsertID},
}

// nowFuncs return the statement's time, with 0 to 6 digits after the decimal point. They take no
// arguments, which keeps the Builder from treating them as constants of the plan.
var nowFuncs = func() (funcs [ddl.SecondDigits + 1]*expr.Func) {
	for digits := range funcs {
		unit := int64(math.Pow10(ddl.SecondDigits - digits))
		funcs[digits] = &expr.Func{Name: fmt.Sprintf("now(%d)", digits), Total: true,
			Call: func(f *expr.Frame, _ []value.Value) value.Value {
				return value.NewInt(value.DateTime, f.Env.Now.UnixMicro()/unit*unit)
			}}
	}
	funcs[0].Name = "now"
	return funcs
}()

func now(digits int64) *expr.Expr { return expr.Call(nowFuncs[digits], expr.DateTime) }

// clockFunction defines a function that returns the current date, time or both: in UTC if
// its name starts with utc_, else in the session's time zone.
func clockFunction(name string, t expr.Type) Def {
	d := Def{Name: name, Max: 1, Session: true}
	if t.Kind == value.Date {
		d.Max = 0
	}
	current := func(b *expr.Builder, digits int64) *expr.Expr {
		if strings.HasPrefix(name, "utc_") {
			return b.Convert(now(digits), t)
		}
		return b.Convert(fromUTC(b, now(digits)), t)
	}
	d.Build = func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		if len(args) == 0 {
			return current(b, 0)
		}
		digits, ok := b.Constant(args[0])
		if !ok || !args[0].Type.IsInteger() || digits.Uint() > ddl.SecondDigits {
			return b.Errorf(fault.InvalidSQL, "the precision of %s must be a constant from 0 to %d",
				strings.ToUpper(name), ddl.SecondDigits)
		}
		return current(b, digits.Int())
	}
	return d
}

// ofSession defines a function without arguments that has one value during an execution.
func ofSession(name string, t expr.Type, impl expr.Impl) Def {
	d := fixed(expr.Func{Name: name, Call: impl}, t, 0, 0)
	d.Session = true
	return d
}

// newIdentifier defines a function without arguments that returns a new value every time.
func newIdentifier(name string, t expr.Type, impl expr.Impl) Def {
	return fixed(expr.Func{Name: name, Call: impl, Volatile: true, Total: true}, t, 0, 0)
}

func generator(fn ddl.Func) expr.Impl {
	return func(f *expr.Frame, _ []value.Value) value.Value { return f.Check(f.Env.Generate(fn)) }
}

// LastInsertID is the name of the function that reads or sets the session's insert id.
const LastInsertID = "last_insert_id"

func buildLastInsertID(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	if len(args) == 0 {
		return ofSession(LastInsertID, expr.BigInt, lastInsertID).Build(b, nil)
	}
	fn := &expr.Func{Name: LastInsertID, Call: setLastInsertID, Volatile: true, AcceptsNull: true}
	return expr.Call(fn, expr.Unsigned, b.Cast(args[0], value.Uint64, -1, 0))
}

// setLastInsertID returns its argument. As in MySQL, NULL sets the id to 0.
func setLastInsertID(f *expr.Frame, args []value.Value) value.Value {
	f.Env.AssignedInsertID = new(args[0].Uint())
	return args[0]
}

func lastInsertID(f *expr.Frame, _ []value.Value) value.Value {
	id, err := f.Env.LastInsertID()
	return f.Check(value.NewBigInt(id), err)
}

func uuidText(id [uuidBytes]byte) value.Value {
	return value.NewText(value.NewString(value.UUID, string(id[:])).Text())
}

// randomUUID returns a UUID of version 4.
func randomUUID(f *expr.Frame, _ []value.Value) value.Value {
	var id [uuidBytes]byte
	_, err := cryptorand.Read(id[:])
	id[6], id[8] = id[6]&0x0F|0x40, id[8]&0x3F|0x80
	return f.Check(uuidText(id), err)
}

func randomBytes(f *expr.Frame, n value.Value) value.Value {
	const most = 1024
	if n.Int() < 1 || n.Int() > most {
		return f.Failf(fault.ValueOutOfRange,
			"%d is out of range for RANDOM_BYTES; use a length from 1 to %d", n.Int(), most)
	}
	buf := make([]byte, n.Int())
	_, err := cryptorand.Read(buf)
	return f.Check(value.NewString(value.Bytes, string(buf)), err)
}

// buildRand builds RAND([seed]). A constant seed starts one repeatable sequence for the
// execution. Any other seed is applied anew for each row.
func buildRand(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	fn := &expr.Func{Name: "rand", Volatile: true, Total: true, AcceptsNull: true}
	if len(args) == 0 {
		fn.Call = func(*expr.Frame, []value.Value) value.Value {
			return value.NewFloat(value.Float64, rand.Float64())
		}
		return expr.Call(fn, expr.Double)
	}
	reseed := !args[0].IsConstant()
	fn.Prepare = func() expr.Impl {
		var source rand.PCG
		generate, seeded := rand.New(&source), false
		return func(_ *expr.Frame, args []value.Value) value.Value {
			if reseed || !seeded {
				source.Seed(args[0].Uint(), args[0].Uint())
				seeded = true
			}
			return value.NewFloat(value.Float64, generate.Float64())
		}
	}
	return expr.Call(fn, expr.Double, b.Convert(args[0], expr.BigInt))
}
