package ident

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/system"
)

// ParseNamespaceID validates the name of a new namespace and converts it to lower case. The rules
// are those of [ParseIndexName], but the name must not contain . or /, and not be reserved.
func ParseNamespaceID(s string) (NamespaceID, error) {
	n, err := parseName("namespace", s, "./") // a slash ends the namespace in the URL of a file
	if err != nil {
		return "", err
	}
	if reservedNamespaces[n] {
		return "", fault.New(fault.InvalidParameter, "namespace name %q is reserved; choose another", n)
	}
	return NamespaceID(n), nil
}

var reservedNamespaces = map[string]bool{
	"system": true, "information_schema": true, "mysql": true, "performance_schema": true,
	"sys": true, "user": true, "kalam": true,
}

// ParseTableName validates the name of a table or view and converts it to lower case. The rules
// are those of [ParseIndexName], but the name must not contain ~. It may contain dots, so split
// "namespace.table" at the first dot.
func ParseTableName(s string) (TableName, error) {
	n, err := parseName("table", s, "~") // ~ marks the hidden tables of a restore
	return TableName(n), err
}

// ParseColumnName validates a column name and converts it to lower case. The rules are those of
// [ParseIndexName], but the names of system columns, and of the fields that the server and its
// clients add to rows, are reserved.
func ParseColumnName(s string) (string, error) {
	n, err := parseName("column", s, "")
	if slices.Contains(reservedColumns, n) {
		return "", fault.New(fault.InvalidParameter,
			"column name %q is reserved for a field that KalamDB adds to rows; choose another", s)
	}
	return n, err
}

var reservedColumns = []string{
	system.ColSeq, system.ColUpdated, system.ColDeleted, system.ColOwner,
	"_version",               // the WebSocket's older dialects
	"_table", "_old", "_cut", // messages of topics
	"_score",    // the MCP tool search
	"_pending",  // offline writes of the TypeScript client
	"__proto__", // in JavaScript, assigning it replaces a row's prototype
}

// ParseIndexName validates the name of an index or a constraint and converts it to lower case. As
// in MySQL, a name has 1 to [MaxName] characters up to U+FFFF, and does not end in a space. It must
// not contain control characters either.
//
// A valid name may need quotes in SQL, and escaping in a path; see [IsPlainName].
func ParseIndexName(s string) (string, error) { return parseName("index", s, "") }

func parseName(what, s, forbidden string) (string, error) {
	bad := func(why string, args ...any) (string, error) {
		return "", fault.New(fault.InvalidParameter, "%s name %q "+why,
			append([]any{what, fault.Excerpt(s, maxExcerpt)}, args...)...)
	}
	switch {
	case s == "" || utf8.RuneCountInString(s) > MaxName:
		return bad("must be 1 to %d characters long", MaxName)
	case !utf8.ValidString(s):
		return bad("is not valid UTF-8")
	case strings.HasSuffix(s, " "):
		return bad("must not end in a space")
	}
	for _, r := range s {
		if r > 0xFFFF || strings.ContainsRune(forbidden, r) ||
			r >= utf8.RuneSelf && unicode.In(r, unicode.Zl, unicode.Zp, unicode.Bidi_Control) ||
			unicode.IsControl(r) {
			return bad("must not contain %+q; choose another name", r)
		}
	}
	return strings.Clone(strings.ToLower(s)), nil // see parseOwner
}

// IsPlainName reports whether s consists of 1 to [MaxName] ASCII letters, digits and underscores,
// and does not start with a digit. Such a name needs no quotes in SQL unless it is a keyword.
func IsPlainName(s string) bool {
	for i, c := range []byte(s) {
		if (c|0x20 < 'a' || c|0x20 > 'z') && c != '_' && (i == 0 || c < '0' || c > '9') {
			return false
		}
	}
	return s != "" && len(s) <= MaxName
}
