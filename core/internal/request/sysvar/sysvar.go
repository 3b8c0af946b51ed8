// Package sysvar defines MySQL's system variables, and holds their values for one session. It
// checks values, but does not apply them. A Values is used by one goroutine at a time.
package sysvar

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
)

const maxExcerpt = 64 // bytes of user input that a message quotes

// definition describes a system variable.
type definition struct {
	initial value.Value
	boolean bool // its values are 0 and 1, which SHOW VARIABLES shows as OFF and ON
	// check returns the canonical form of a new value. It is nil for a read-only variable.
	check func(name string, v value.Value) (value.Value, error)
}

// Values holds the system variables of a session. The zero value has the defaults.
type Values struct {
	// Server replaces defaults with values that describe this server, in the form of SHOW VARIABLES.
	Server map[string]string
	// Exact is the setting mysql.exact, which takes ANSI_QUOTES out of the default sql_mode.
	Exact bool

	changed map[string]value.Value
}

// Global returns the value that a variable has in a new session.
func (vs *Values) Global(name string) (value.Value, error) {
	def, known := definitions[name]
	text, replaced := vs.Server[name]
	switch {
	case !replaced && !known:
		return value.NullValue, fault.New(fault.InvalidParameter,
			"unknown system variable '%s'; SHOW VARIABLES lists all of them",
			fault.Excerpt(name, maxExcerpt)).WithMySQL(fault.MySQLUnknownVariable)
	case !replaced && name == SQLMode && vs.Exact:
		return value.NewText(exactSQLMode), nil
	case !replaced:
		return def.initial, nil
	case def.boolean:
		return checkBool(name, value.NewText(text))
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && def.initial.Kind() != value.Text {
		return value.NewBigInt(n), nil
	}
	return value.NewText(text), nil
}

// Get returns the session's value of a variable.
func (vs *Values) Get(name string) (value.Value, error) {
	if v, ok := vs.changed[name]; ok {
		return v, nil
	}
	return vs.Global(name)
}

// Known returns the session's value of one of the variables that this package has a constant for.
func (vs *Values) Known(name string) value.Value {
	if v, err := vs.Get(name); err == nil {
		return v
	}
	return definitions[name].initial
}

// Check returns the canonical form of a new value for a variable, or an error if it is not allowed.
func (vs *Values) Check(name string, v value.Value) (value.Value, error) {
	if _, err := vs.Global(name); err != nil {
		return v, err
	}
	if check := definitions[name].check; check != nil {
		return check(name, v)
	}
	return v, fault.New(fault.InvalidParameter, "variable '%s' is read-only", name).
		WithMySQL(fault.MySQLWrongVariableValue)
}

// Put sets a variable to a value that Check has returned.
func (vs *Values) Put(name string, v value.Value) {
	if vs.changed == nil {
		vs.changed = make(map[string]value.Value)
	}
	v = textcache.Copy(v) // it may be part of a statement
	vs.changed[strings.Clone(name)] = v
	switch name {
	case MaxJoinSize:
		vs.changed[BigSelects] = flag(v == definitions[name].initial).initial
	case characterSetConnection: // it and the collation imply each other
		vs.changed[CollationConnection] = value.NewText(defaultCollations[v.Str()])
	case CollationConnection:
		charset, _, _ := strings.Cut(v.Str(), "_")
		vs.changed[characterSetConnection] = value.NewText(charset)
	}
}

// Shown returns the rows of SHOW SESSION VARIABLES, or of SHOW GLOBAL VARIABLES.
func (vs *Values) Shown(global bool) (map[string]string, error) {
	get := vs.Get
	if global {
		get = vs.Global
	}
	rows := make(map[string]string, len(definitions))
	for _, name := range slices.AppendSeq(Names(), maps.Keys(vs.Server)) {
		switch v, err := get(name); {
		case err != nil:
			return nil, err
		case v.IsNull():
			rows[name] = ""
		case definitions[name].boolean:
			rows[name] = [...]string{"OFF", "ON"}[v.Int()]
		default:
			rows[name] = v.Text()
		}
	}
	return rows, nil
}

// Names returns the sorted names of all defined variables.
func Names() []string { return slices.Sorted(maps.Keys(definitions)) }

func wrongValue(name string, v value.Value, advice string) *fault.Error {
	return fault.New(fault.InvalidParameter, "variable '%s' can't be set to '%s'; %s", name,
		fault.Excerpt(v.Text(), maxExcerpt), advice).WithMySQL(fault.MySQLWrongVariableValue)
}
