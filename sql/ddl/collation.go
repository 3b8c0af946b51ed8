package ddl

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/internal/collation"
)

// LatestCollationVersion is the version of the collations that has MySQL's weights. Version 0 only
// approximates those that ignore case.
const LatestCollationVersion = collation.Latest

// ResolveCollation returns the collation that the clauses CHARACTER SET and COLLATE select. Either
// name may be "". The result is "" if both are.
func ResolveCollation(charset, name string) string {
	switch charset = strings.ToLower(charset); {
	case name != "" || charset == "":
		name = strings.ToLower(name)
	case charset == "utf8mb4":
		name = DefaultCollation
	case charset == "latin1":
		name = "latin1_swedish_ci"
	case charset == "binary":
		name = charset
	default:
		name = charset + "_general_ci"
	}
	if rest, ok := strings.CutPrefix(name, "utf8_"); ok {
		return "utf8mb3_" + rest
	}
	if name == "binary" {
		return BinaryCollation
	}
	return name
}

func validateCollation(name string) error {
	if _, ok := collation.Parse(name, 0); !ok || strings.Trim(name, nameCharacters) != "" {
		return fault.New(fault.Unsupported, "collation %s is not supported; use %s to ignore case "+
			"and accents, or %s", fault.Excerpt(name, 64), DefaultCollation, BinaryCollation)
	}
	return nil
}

const nameCharacters = "abcdefghijklmnopqrstuvwxyz0123456789_"

func (t *Type) rules() collation.Rules {
	if !t.Collated {
		return 0
	}
	rules, _ := collation.Parse(t.Collation, t.CollationVersion)
	return rules
}

// SetCollationVersion selects a version of t's collation, if it has more than one.
func (t *Type) SetCollationVersion(version uint8) {
	if t.CollationVersion = 0; t.rules().Approximate() {
		t.CollationVersion = version
	}
}

// HasOutdatedCollation reports whether there is a later version of t's collation.
func (t *Type) HasOutdatedCollation() bool { return t.rules().Approximate() }

// SameCollation reports whether t and u have the same collation, in the same version.
func (t *Type) SameCollation(u *Type) bool {
	return t.CollationName() == u.CollationName() && t.CollationVersion == u.CollationVersion
}

func (t *Type) validateCollation() error {
	switch {
	case t.CollationVersion > LatestCollationVersion:
		return fault.New(fault.Unsupported, "version %d of collation %s needs a later release",
			t.CollationVersion, t.Collation)
	case !t.Collated:
		return nil
	case t.File || t.Kind != value.Text && t.Kind != value.Enum:
		return fault.New(fault.InvalidParameter, "type %s does not accept a collation", t.SQL())
	}
	if rules := t.rules(); rules != 0 {
		seen := make(map[string]bool, len(t.Labels))
		for _, label := range t.Labels {
			key := rules.Key(label)
			if seen[key] {
				return fault.New(fault.InvalidParameter, "ENUM label %s equals another one under "+
					"collation %s; remove it, or use %s", quote.String(label), t.Collation, BinaryCollation)
			}
			seen[key] = true
		}
	}
	return validateCollation(t.Collation)
}

// indexOf returns the position of s in a list under t's collation, or -1.
func (t *Type) indexOf(list []string, s string) int {
	i := slices.Index(list, s)
	if rules := t.rules(); i < 0 && rules != 0 {
		key := rules.Key(s)
		return slices.IndexFunc(list, func(item string) bool { return rules.Key(item) == key })
	}
	return i
}

// Folded reports whether t is text whose collation makes different values equal. Primary keys and
// indexes then hold a folded form, from which the value can't be recovered.
func (t *Type) Folded() bool { return t.Collated && t.Kind == value.Text && t.rules() != 0 }

// fold returns the form of v that keys hold.
func (t *Type) fold(v value.Value) value.Value {
	if t.Collated && v.Kind() == value.Text {
		return value.NewText(t.rules().Key(v.Str()))
	}
	return v
}

// AppendKey is like [value.AppendKey] for a value of a column of type t. Values that are equal
// under the column's collation have the same encoding.
func (t *Type) AppendKey(dst []byte, v value.Value) []byte {
	if t.Collated {
		v = t.fold(v)
	}
	return value.AppendKey(dst, v)
}

// CutKey decodes what [Type.AppendKey] wrote at the start of src, and returns the remaining bytes.
// If t is folded, the value is only equal to the original: it may lack capitals and accents.
func (t *Type) CutKey(src []byte) (v value.Value, rest []byte, err error) {
	v, rest, err = value.CutKey(src, t.Kind)
	switch {
	case v.Kind() == value.Enum:
		v = t.Label(v)
	case v.Kind() == value.Text && t.Collated:
		v = value.NewText(t.rules().Text(v.Str()))
	}
	return v, rest, err
}

// HasFoldedKey reports whether a row's primary key can change its spelling and stay the same key.
func (t *Table) HasFoldedKey() bool {
	return slices.ContainsFunc(t.PrimaryKey, func(i int) bool { return t.Columns[i].Type.Folded() })
}
