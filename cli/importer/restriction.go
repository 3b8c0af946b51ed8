package importer

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// restriction describes a MySQL type that admits only some values of the type it is stored as.
type restriction struct {
	year     bool
	bits     int      // of BIT(n)
	members  []string // of a SET
	unsigned bool     // of a DECIMAL, FLOAT or DOUBLE
}

// parse sets the restriction of a declared type, and returns the type that stores its values.
func (r *restriction) parse(name, args string) (storedName, storedArgs string) {
	switch name {
	case "YEAR":
		r.year = true
		return value.Int16.SQL(), ""
	case "BIT":
		r.bits, _ = strconv.Atoi(args) // without a length, only the server checks the values
		return value.Uint64.SQL(), ""
	case "SET":
		r.members = sqltext.EnumLabels(args)
		return value.Text.SQL(), ""
	case "DECIMAL UNSIGNED", "FLOAT UNSIGNED", "DOUBLE UNSIGNED":
		name, r.unsigned = strings.CutSuffix(name, " UNSIGNED")
	}
	return name, args
}

// admits reports whether a number is within the type's range.
func (r *restriction) admits(v value.Value) bool {
	switch {
	case r.year: // the server reads 1 to 99 as 1970 to 2069
		return v.Int() >= 0 && v.Int() < 100 || v.Int() >= 1901 && v.Int() <= 2155
	case r.bits > 0:
		return v.Uint()>>r.bits == 0
	}
	return !r.unsigned || !strings.HasPrefix(v.Text(), "-")
}

// checkMembers checks the value of a SET. It ignores case, since the column's collation may too.
func (r *restriction) checkMembers(list string) error {
	if r.members == nil || list == "" {
		return nil
	}
	for item := range strings.SplitSeq(list, ",") {
		if !slices.ContainsFunc(r.members, func(m string) bool { return strings.EqualFold(m, item) }) {
			return fault.New(fault.ValueOutOfRange, "contains %q, which is not one of %s",
				fault.Excerpt(item, excerptBytes), strings.Join(r.members, ", "))
		}
	}
	return nil
}
