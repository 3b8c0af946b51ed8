package ddl

import (
	"math"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// MaxMembers is the maximum number of members of a SET.
const MaxMembers = 64

// Restriction narrows the values of a kind to those of a MySQL type that has no kind of its own.
// A type with a Restriction has its spelling in [Type.Declared].
type Restriction struct {
	Year     bool     `json:"year,omitempty"`     // YEAR, stored as an Int16
	Bits     int      `json:"bits,omitempty"`     // BIT(n), stored as a Uint64
	Members  []string `json:"members,omitempty"`  // SET, stored as a Text with commas
	Unsigned bool     `json:"unsigned,omitempty"` // of a DECIMAL, FLOAT or DOUBLE
	// Digits and Decimals are m and d of FLOAT(m, d) and DOUBLE(m, d).
	Digits   int `json:"digits,omitempty"`
	Decimals int `json:"decimals,omitempty"`
}

// restrict returns a value of t's kind as a column of type t stores it.
func (t *Type) restrict(v value.Value) (value.Value, error) {
	r, fits := t.Restriction, true
	given := v
	switch {
	case r.Members != nil:
		return t.orderMembers(v.Str())
	case r.Bits > 0:
		fits = v.Uint()>>r.Bits == 0
	case r.Year:
		year := v.Int()
		if year > 0 && year < 100 { // 70 is 1970, and 69 is 2069
			year = 1970 + (year+30)%100
		}
		v, fits = value.NewInt(t.Kind, year), year == 0 || year >= 1901 && year <= 2155
	case r.Digits > 0:
		unit := math.Pow10(r.Decimals)
		rounded := math.RoundToEven(v.Float()*unit) / unit
		if t.Kind == value.Float32 {
			rounded = float64(float32(rounded))
		}
		v, fits = value.NewFloat(t.Kind, rounded), math.Abs(rounded) < math.Pow10(r.Digits-r.Decimals)
	}
	if !fits || r.Unsigned && strings.HasPrefix(v.Text(), "-") {
		return given, fault.New(fault.ValueOutOfRange, "%s is out of range for %s",
			given.Text(), t.SQL())
	}
	return v, nil
}

// IsBits reports whether t is BIT(n).
func (t *Type) IsBits() bool { return t.Restriction != nil && t.Restriction.Bits > 0 }

// bitsOf reads bytes as a big-endian number, which is how MySQL's clients send a BIT value. It
// returns v itself if that is too long.
func bitsOf(v value.Value) value.Value {
	bytes := strings.TrimLeft(v.Str(), "\x00")
	if len(bytes) > 8 {
		return v
	}
	var n uint64
	for i := range len(bytes) {
		n = n<<8 | uint64(bytes[i])
	}
	return value.NewUint(value.Uint64, n)
}

// orderMembers returns the value of a SET with each member once, in the declared order.
func (t *Type) orderMembers(list string) (value.Value, error) {
	members := t.Restriction.Members
	if list == "" {
		return value.NewText(""), nil
	}
	chosen := make([]string, len(members))
	for item := range strings.SplitSeq(list, ",") {
		i := t.indexOf(members, item)
		if i < 0 {
			return value.NullValue, fault.New(fault.ValueOutOfRange, "%s is not a member of %s",
				quote.String(fault.Excerpt(item, MaxLabelLength)), fault.Excerpt(t.SQL(), 1024))
		}
		chosen[i] = members[i]
	}
	chosen = slices.DeleteFunc(chosen, func(member string) bool { return member == "" })
	return value.NewText(strings.Join(chosen, ",")), nil
}

// keepsRestriction reports whether every value that t admits meets the restriction of next.
func (t *Type) keepsRestriction(next *Type) bool {
	return next.Restriction == nil || t.Restriction != nil && t.Declared == next.Declared
}

// SetType returns the type SET with the given members.
func SetType(members []string) (Type, error) {
	enum := Type{Kind: value.Enum, Labels: members}
	if len(members) > MaxMembers || enum.Validate() != nil ||
		strings.Contains(strings.Join(members, ""), ",") {
		return Type{}, fault.New(fault.InvalidParameter, "SET requires 1 to %d different members "+
			"of 1 to %d characters without commas, as in SET('read', 'write')",
			MaxMembers, MaxLabelLength)
	}
	return Type{Kind: value.Text, Restriction: &Restriction{Members: members},
		Declared: "set" + strings.TrimPrefix(enum.MySQL(), "enum")}, nil
}
