package builtin

import (
	"cmp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// connectionFunctions describe a MySQL connection, or use its named locks.
var connectionFunctions = []Def{
	ofSession("database", expr.Text, currentDatabase),
	ofSession("schema", expr.Text, currentDatabase),
	ofConnection("user", expr.Text, connectedUser),
	ofConnection("session_user", expr.Text, connectedUser),
	ofConnection("system_user", expr.Text, connectedUser),
	ofConnection("connection_id", expr.Unsigned, func(env *result.Env) value.Value {
		return value.NewUint(value.Uint64, uint64(env.MySQL.ConnectionID))
	}),
	ofConnection("row_count", expr.BigInt, func(env *result.Env) value.Value {
		return value.NewBigInt(env.MySQL.RowCount)
	}),

	lockFunction("get_lock", 2, getLock),
	lockFunction("release_lock", 1, func(f *expr.Frame, args []value.Value) value.Value {
		released := f.Env.NamedLocks.Release(args[0].Str())
		if _, held := f.Env.NamedLocks.Holder(args[0].Str()); !released && !held {
			return value.NullValue
		}
		return oneOrZero(released)
	}),
	lockFunction("release_all_locks", 0, func(f *expr.Frame, _ []value.Value) value.Value {
		return value.NewBigInt(int64(f.Env.NamedLocks.ReleaseAll()))
	}),
	lockFunction("is_free_lock", 1, func(f *expr.Frame, args []value.Value) value.Value {
		_, held := f.Env.NamedLocks.Holder(args[0].Str())
		return oneOrZero(!held)
	}),
	lockFunction("is_used_lock", 1, func(f *expr.Frame, args []value.Value) value.Value {
		if connection, held := f.Env.NamedLocks.Holder(args[0].Str()); held {
			return value.NewBigInt(int64(connection))
		}
		return value.NullValue
	}),
}

func currentDatabase(f *expr.Frame, _ []value.Value) value.Value {
	if f.Env.Namespace == "" {
		return value.NullValue
	}
	return value.NewText(string(f.Env.Namespace))
}

func connectedUser(env *result.Env) value.Value {
	return value.NewText(string(env.Caller) + "@" + cmp.Or(env.MySQL.Host, "localhost"))
}

// ofConnection defines a function without arguments that needs a session in MySQL mode.
func ofConnection(name string, t expr.Type, impl func(*result.Env) value.Value) Def {
	return ofSession(name, t, func(f *expr.Frame, _ []value.Value) value.Value {
		if f.Env.MySQL == nil {
			return f.Failf(fault.Unsupported, "function %s is supported only over the MySQL protocol",
				strings.ToUpper(name))
		}
		return impl(f.Env)
	})
}

// maxLockName is MySQL's limit, in characters.
const maxLockName = 64

var errLockName = fault.New(fault.InvalidParameter,
	"the name of a lock must have 1 to %d characters", maxLockName).
	WithMySQL(fault.MySQLWrongLockName)

// lockFunction defines a function whose arguments are the first n of a lock's name and a timeout.
// impl gets a valid name in lower case.
func lockFunction(name string, n int, impl expr.Impl) Def {
	call := func(f *expr.Frame, args []value.Value) value.Value {
		if f.Env.NamedLocks == nil {
			return f.Failf(fault.Unsupported, "function %s is supported only over the MySQL "+
				"protocol, in a SELECT without a locking clause, in SET and in DO", strings.ToUpper(name))
		}
		if n == 0 {
			return impl(f, nil)
		}
		lock := args[0].Str()
		if lock == "" || utf8.RuneCountInString(lock) > maxLockName {
			return f.Check(value.NullValue, errLockName)
		}
		return impl(f, append([]value.Value{value.NewText(strings.ToLower(lock))}, args[1:]...))
	}
	return fixed(expr.Func{Name: name, Call: call, Volatile: true, AcceptsNull: true},
		expr.BigInt, n, n, expr.Text, expr.Double)
}

func getLock(f *expr.Frame, args []value.Value) value.Value {
	const longest = 365 * 24 * time.Hour
	var timeout time.Duration
	if !args[1].IsNull() {
		seconds := max(-1, min(args[1].Float(), longest.Seconds()))
		timeout = time.Duration(seconds * float64(time.Second))
	}
	acquired, err := f.Env.NamedLocks.Acquire(f.Ctx, args[0].Str(), timeout)
	return f.Check(oneOrZero(acquired), err)
}

func oneOrZero(b bool) value.Value {
	if b {
		return value.NewBigInt(1)
	}
	return value.NewBigInt(0)
}

var localTimeFunc = &expr.Func{Name: "local_time", Total: true, Implicit: true,
	Unary: func(f *expr.Frame, v value.Value) value.Value {
		return value.NewInt(value.DateTime, f.Env.ToLocal(v.Int()))
	}}

// InSessionZone converts a TIMESTAMP to a DATETIME in the session's time zone, unless that is UTC.
// It returns other expressions unchanged. The plan is then valid only for that zone.
func InSessionZone(b *expr.Builder, e *expr.Expr) *expr.Expr {
	if e.Type.Kind != value.Timestamp || b.Env.Zone() == nil {
		return e
	}
	return expr.Call(localTimeFunc, expr.DateTime, e)
}

var utcTimeFunc = &expr.Func{Name: "utc_time", Total: true, Implicit: true,
	Unary: func(f *expr.Frame, v value.Value) value.Value {
		return value.NewInt(value.DateTime, f.Env.FromLocal(microsOf(v)))
	}}

// inUTC converts a date and time in the session's time zone to UTC.
func inUTC(b *expr.Builder, e *expr.Expr) *expr.Expr {
	switch {
	case e.Type.Kind == value.Timestamp || b.Env.Zone() == nil:
		return e
	case e.Op == expr.OpCall && e.Func == localTimeFunc: // exact even when the clocks go back
		return e.Args[0]
	}
	return expr.Call(utcTimeFunc, expr.DateTime, e)
}

// fromUTC converts a DATETIME in UTC to the session's time zone.
func fromUTC(b *expr.Builder, e *expr.Expr) *expr.Expr {
	if b.Env.Zone() == nil {
		return e
	}
	return expr.Call(localTimeFunc, expr.DateTime, e)
}
