package keyspace

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Template is a pattern for the folder that holds a table's segments in a storage, such
// as "{namespace}/{table}/{user}". Create one with [ParseTemplate].
type Template string

// The default templates, used by a storage that does not set its own.
const (
	SharedTemplate Template = "{namespace}/{table}"
	UserTemplate   Template = "{namespace}/{table}/{user}"
)

// The placeholders of templates.
const (
	holdNamespace = "{namespace}"
	holdTable     = "{table}"
	holdShard     = "{shard}"
	holdUser      = "{user}"
)

// maxTemplate bounds a template in bytes, so that paths fit every storage.
const maxTemplate = 256

// tableRunsOn finds what would run into the number of a table.
var tableRunsOn = regexp.MustCompile(`\{table\}[0-9{]`)

// ParseTemplate validates a template for user tables (perUser is true) or shared
// tables. The template must give each table, and each user of a user table, a separate
// folder. Errors have the code [fault.InvalidParameter].
func ParseTemplate(s string, perUser bool) (Template, error) {
	bad := func(why string) (Template, error) {
		return "", fault.New(fault.InvalidParameter, "path template %q %s",
			fault.Excerpt(s, maxExcerpt), why)
	}
	rest := s
	for _, h := range []string{holdNamespace, holdTable, holdShard, holdUser} {
		rest = strings.ReplaceAll(rest, h, "")
	}
	switch {
	case s == "":
		return bad("is empty; omit it to use the default")
	case len(s) > maxTemplate:
		return bad("is too long; the limit is " + strconv.Itoa(maxTemplate) + " bytes")
	case strings.ContainsAny(rest, "{}"):
		return bad("has an unknown placeholder; use {namespace}, {table}, {shard} or {user}")
	case !strings.Contains(s, holdTable):
		return bad("must contain {table}, so that each table has its own folder")
	case perUser && !strings.Contains(s, holdUser):
		return bad("must contain {user}, so that each user has their own folder")
	case !perUser && strings.Contains(s, holdUser):
		return bad("must not contain {user}, because shared tables don't belong to a user")
	case tableRunsOn.MatchString(s):
		return bad("has a digit or placeholder directly after {table}, which ends with the " +
			"table's number; separate them with - or /")
	case strings.HasPrefix(s, "/"):
		return bad("is an absolute path; it must be relative to the storage's URI")
	case !plainPath(rest):
		return bad("may contain only placeholders, letters, digits and the characters - _ = . /")
	}
	for element := range strings.SplitSeq(s, "/") {
		switch {
		case element == "" || element == "." || element == "..":
			return bad("must not contain an empty, . or .. path element")
		case strings.HasPrefix(element, "."):
			return bad("must not contain a path element that begins with a dot")
		case strings.Count(element, holdUser) > 0 && element != holdUser &&
			!strings.HasSuffix(element, "="+holdUser):
			return bad("mixes {user} with other text in one path element; use {user} by itself, " +
				"or user={user}")
		}
	}
	return Template(s), nil
}

// plainPath reports whether s has only letters, digits, '-', '_', '=', '.' and '/'.
func plainPath(s string) bool {
	for _, c := range []byte(s) {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' ||
			strings.IndexByte("-_=./", c) >= 0 {
			continue
		}
		return false
	}
	return true
}

// Place holds the values for a template's placeholders.
type Place struct {
	Namespace ident.NamespaceID
	Table     ident.TableName
	ID        ident.TableID
	Shard     ident.ShardID
	User      ident.UserID // "" for a shared table
}

// Folder returns the folder for p, relative to the root of the storage. {table} expands
// to the table's name and id, such as "messages-12", so a table never shares a folder
// with a dropped table of the same name, or with one in another namespace.
func (t Template) Folder(p Place) string {
	return strings.NewReplacer(
		holdNamespace, NameElement(string(p.Namespace)),
		holdTable, NameElement(string(p.Table))+"-"+p.ID.String(),
		holdShard, p.Shard.String(),
		holdUser, pathElement(string(p.User)),
	).Replace(string(t))
}

// SegmentFile returns the path of a segment in the folder for p.
func (t Template) SegmentFile(p Place, id ident.SegmentID) string {
	return t.Folder(p) + "/" + id.String() + segmentSuffix
}

const segmentSuffix = ".parquet"

// ParseSegmentFile returns the segment id in a file's base name. If name is not a
// segment's file name, ok is false.
func ParseSegmentFile(name string) (id ident.SegmentID, ok bool) {
	digits, ok := strings.CutSuffix(name, segmentSuffix)
	n, err := strconv.ParseUint(digits, 10, 64)
	id = ident.SegmentID(n)
	return id, ok && err == nil && id.String() == digits
}

// ObjectSuffix is the suffix of objects that hold the contents of users' files.
const ObjectSuffix = ".file"

// maxElement bounds an element of a path in bytes: file systems stop at 255.
const maxElement = 200

// pathElement is EscapePath, but for what would be too long for a file system:
// that is cut, and told apart by a hash. "%-" stands in no escaped text.
func pathElement(s string) string {
	escaped := EscapePath(s)
	if len(escaped) <= maxElement {
		return escaped
	}
	sum := sha256.Sum256([]byte(s))
	const kept = 130
	return EscapePath(s[:kept/3]) + "%-" + hex.EncodeToString(sum[:])
}

// NameElement encodes the name of a namespace or table as one path element of at most
// [ident.MaxName] bytes. It is [EscapePath] if that fits, and otherwise the start of the name and
// a hash.
func NameElement(name string) string {
	escaped := EscapePath(name)
	if len(escaped) <= ident.MaxName {
		return escaped
	}
	sum := sha256.Sum256([]byte(name))
	return EscapePath(name[:10]) + "%-" + hex.EncodeToString(sum[:16])
}

// maxExcerpt is the most bytes of user input that an error message quotes.
const maxExcerpt = 80
