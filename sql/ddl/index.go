package ddl

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Limits on the secondary indexes of a table.
const (
	MaxIndexes      = 64
	MaxIndexColumns = 16
	MaxIndexBytes   = 3072 // encoded size of one row's values in one index
)

// PrimaryIndex is the index name that is reserved for the primary key.
const PrimaryIndex = "primary"

// Index is a secondary index. It orders one owner's rows, or the rows of a shared
// table, by the given columns. It refers to columns by ID, so renaming a column does
// not affect it.
type Index struct {
	ID      ident.IndexID    `json:"id"`
	Name    string           `json:"name"` // lower case
	Columns []ident.ColumnID `json:"columns"`
	// Unique forbids duplicate values among one owner's rows, or within a shared table.
	// Rows with NULL in an indexed column are exempt.
	Unique bool `json:"unique,omitempty"`
	// Building is true while writes maintain the index but reads do not use it yet.
	Building bool `json:"building,omitempty"`
	// Parts has an element for each of Columns, or is nil if all are zero; see [Index.Part].
	Parts   []IndexPart `json:"parts,omitempty"`
	Comment string      `json:"comment,omitempty"`
	Label   string      `json:"label,omitempty"` // the name as declared, if it has capitals
	Kind    IndexKind   `json:"kind,omitempty"`
	// Language selects how a full-text index splits and stems words.
	Language string `json:"language,omitempty"`
	// Tokenizer is the version of the rules that turn a full-text index's text into words. Version 1
	// is stored as 0, since release 0.3 has no such field. It is fixed when the index is created.
	Tokenizer int `json:"tokenizer,omitempty"`
	// ChooseTokenizer says that the statement that defines the index leaves Tokenizer to the server.
	ChooseTokenizer bool `json:"-"`
	// KeyDigests says that a full-text index stores a digest of a long primary key with each word,
	// instead of the key. It can't change while the index has entries.
	KeyDigests bool `json:"key_digests,omitempty"`
	// Packed says that a full-text index keeps its words in compressed blocks, which needs release
	// 0.5. Converted says that it was not always packed, so it may have entries of the older format.
	Packed    bool `json:"packed,omitempty"`
	Converted bool `json:"converted,omitempty"`
}

// IndexPart holds the options of one column of an index.
type IndexPart struct {
	Desc bool `json:"desc,omitempty"`
	// ExactPrefix says that the index holds the collation's key of the first characters. Otherwise
	// it holds the first code points of the key, in which a symbol such as € takes two.
	ExactPrefix bool `json:"exact_prefix,omitempty"`
	// Prefix is how many characters of a text, or bytes of a binary value, are indexed. Zero
	// means all.
	Prefix int `json:"prefix,omitempty"`
}

// Part returns the options of the i-th column of the index.
func (x *Index) Part(i int) IndexPart {
	if i < len(x.Parts) {
		return x.Parts[i]
	}
	return IndexPart{}
}

// Index returns the secondary index with the given lower-case name, or nil.
func (t *Table) Index(name string) *Index {
	for i := range t.Indexes {
		if t.Indexes[i].Name == name {
			return &t.Indexes[i]
		}
	}
	return nil
}

// IndexByID returns the secondary index with the given ID, or nil.
func (t *Table) IndexByID(id ident.IndexID) *Index {
	for i := range t.Indexes {
		if t.Indexes[i].ID == textblock.MainIndex(id) {
			return &t.Indexes[i]
		}
	}
	return nil
}

// Building reports whether any index of the table is still being built.
func (t *Table) Building() bool {
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Building })
}

// Positions returns the position in t.Columns of each column of x.
func (t *Table) Positions(x *Index) []int {
	out := make([]int, len(x.Columns))
	for i, id := range x.Columns {
		out[i] = t.position(id)
	}
	return out
}

// position returns where the column with an id stands, or -1.
func (t *Table) position(id ident.ColumnID) int {
	for i := range t.Columns {
		if t.Columns[i].ID == id {
			return i
		}
	}
	return -1
}

// IndexColumns returns the names of the columns of x, and its expressions in parentheses.
func (t *Table) IndexColumns(x *Index) []string {
	names := make([]string, len(x.Columns))
	for i, at := range t.Positions(x) {
		names[i] = t.Columns[at].indexedName()
	}
	return names
}

// OrdinaryEntries is like [Table.Entries], but only for the ordinary indexes.
func (t *Table) OrdinaryEntries(vals []value.Value) ([]row.Entry, error) {
	if len(t.Indexes) == 0 {
		return nil, nil
	}
	const column = 16 // bytes of a usual one
	out := make([]row.Entry, 0, len(t.Indexes))
	buf := make([]byte, 0, column*len(t.Indexes))
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.Ordinary() {
			if err := t.checkKeyLength(x, vals); err != nil {
				return nil, err
			}
			continue
		}
		start := len(buf)
		e := row.Entry{Index: x.ID, Unique: x.Unique}
		for n, id := range x.Columns {
			at := t.position(id)
			if vals[at].IsNull() {
				e.Unique = false
			}
			buf = x.Part(n).AppendKey(buf, &t.Columns[at].Type, vals[at])
		}
		if len(buf)-start > MaxIndexBytes {
			return nil, fault.New(fault.ValueOutOfRange, "the row needs %d bytes in index %s of "+
				"table %s, but the limit is %d; shorten the values or index other columns",
				len(buf)-start, x.Name, t.FullName(), MaxIndexBytes)
		}
		e.Columns = buf[start:len(buf):len(buf)]
		out = append(out, e)
	}
	return out, nil
}

// checkKeyLength limits the primary key for a full-text index, which may store it with every word.
func (t *Table) checkKeyLength(x *Index, vals []value.Value) error {
	const maxBytes = 1024
	n := 0
	for _, i := range t.PrimaryKey {
		n += len(vals[i].Str())
	}
	if n > maxBytes && x.Kind == FullTextIndex {
		return fault.New(fault.ValueOutOfRange, "a primary key in table %s has %d bytes, but "+
			"FULLTEXT index %s allows %d; use a shorter key", t.FullName(), n, x.Name, maxBytes)
	}
	return nil
}

// EntryText formats the encoded columns of an entry of x as "column = value, ..." for
// an error message. It returns "" if they cannot be decoded.
func (t *Table) EntryText(x *Index, columns []byte) string {
	return t.keyText(x, t.Positions(x), columns)
}

// KeyText formats an encoded primary key in the same way as [Table.EntryText].
func (t *Table) KeyText(pk []byte) string { return t.keyText(&Index{}, t.PrimaryKey, pk) }

func (t *Table) keyText(x *Index, positions []int, columns []byte) string {
	parts := t.keyValues(x, positions, columns)
	for n := range parts {
		parts[n] = t.Columns[positions[n]].indexedName() + " = " + parts[n]
	}
	return strings.Join(parts, ", ")
}

// keyValues returns the shortened texts of the values of an encoded key, or nil if it is invalid.
func (t *Table) keyValues(x *Index, positions []int, columns []byte) []string {
	const most = 64 // bytes of a value
	parts := make([]string, 0, len(positions))
	for n, at := range positions {
		v, rest, err := x.Part(n).CutKey(columns, &t.Columns[at].Type)
		if err != nil {
			return nil
		}
		parts, columns = append(parts, fault.Excerpt(v.Text(), most)), rest
	}
	return parts
}

// DuplicateEntry returns MySQL's message for a second row with the given values in a unique key.
// Prisma, Sequelize and Hibernate read the name of the key from it.
func (t *Table) DuplicateEntry(key string, values []string) string {
	const most = 192 // bytes, so that the name fits in the message that clients receive
	return "Duplicate entry '" + fault.Excerpt(strings.Join(values, "-"), most) + "' for key '" +
		string(t.Name) + "." + key + "'"
}

// Duplicate returns the fault.DuplicateKey error for a row that violates the unique
// index x.
func (t *Table) Duplicate(x *Index, columns []byte) error {
	name := x.Shown()
	if x.Name == KeyPrefixIndex && t.KeyPrefixes() != nil {
		name = "PRIMARY"
	}
	return fault.New(fault.DuplicateKey, "table %s already has a row with %s in unique index %s",
		t.FullName(), t.EntryText(x, columns), x.Name).
		WithMySQLMessage(t.DuplicateEntry(name, t.keyValues(x, t.Positions(x), columns)))
}

// FreeIndexName generates a name for an unnamed index: the name of its first column,
// followed by _2, _3 and so on if that name is taken. column is "" for an expression.
func FreeIndexName(indexes []Index, column string) string {
	if column == "" {
		column = "functional_index"
	}
	name := column
	for n := 2; ; n++ {
		taken := name == PrimaryIndex || slices.ContainsFunc(indexes, func(x Index) bool {
			return x.Name == name
		})
		if !taken {
			return name
		}
		name = withSuffix(column, "_"+strconv.Itoa(n))
	}
}

// definition returns the index as CREATE TABLE reads it.
func (t *Table) indexDefinition(x *Index) string {
	names := t.IndexColumns(x)
	for i, at := range t.Positions(x) {
		if !t.Columns[at].ForIndex {
			names[i] = quote.Ident(names[i])
		}
		names[i] += x.Part(i).sql()
	}
	s := "INDEX "
	if x.Unique {
		s = "UNIQUE INDEX "
	} else if !x.Ordinary() {
		s = x.Kind.SQL() + " INDEX "
	}
	name := x.Name
	if t.MySQL {
		name = x.Shown()
	}
	s += quote.Ident(name) + " (" + strings.Join(names, ", ") + ")"
	var options []string
	if x.Language != "" && x.Language != DefaultLanguage {
		options = append(options, "language = "+quote.String(x.Language))
	}
	if x.Kind == FullTextIndex && x.Tokenizer == 0 && !x.ChooseTokenizer {
		options = append(options, "tokenizer = 1")
	}
	if options != nil {
		s += " WITH (" + strings.Join(options, ", ") + ")"
	}
	if x.Comment != "" {
		s += " COMMENT " + quote.String(x.Comment)
	}
	return s
}

// indexed reports whether values of a kind can stand in an index: those whose
// encoding sorts as the values do.
func indexed(k value.Kind) bool {
	info, err := k.Info()
	return err == nil && info.Key
}

func (t *Table) validateIndexes() error {
	if len(t.Indexes) == 0 {
		return nil
	}
	if len(t.Indexes) > MaxIndexes {
		return t.invalid(fault.InvalidParameter, "has more than %d indexes", MaxIndexes)
	}
	names := make(map[string]bool, len(t.Indexes))
	for i := range t.Indexes {
		x := &t.Indexes[i]
		name, err := ident.ParseIndexName(x.Name)
		if err != nil || name != x.Name || name == PrimaryIndex {
			return t.invalid(fault.InvalidParameter, "has invalid index name %q; use 1 to %d "+
				"printable characters, and not the reserved name primary", x.Name, ident.MaxName)
		}
		if names[x.Name] {
			return t.invalid(fault.InvalidSQL, "declares index %s twice", x.Name)
		}
		names[x.Name] = true
		if err := t.validateIndex(x); err != nil {
			return err
		}
	}
	return nil
}

func (t *Table) validateIndex(x *Index) error {
	if len(x.Columns) == 0 || len(x.Columns) > MaxIndexColumns {
		return t.invalid(fault.InvalidParameter,
			"has index %s with %d columns; an index must have 1 to %d",
			x.Name, len(x.Columns), MaxIndexColumns)
	}
	for i, at := range t.Positions(x) {
		if at < 0 {
			return t.invalid(fault.InvalidParameter, "has index %s on a column that does not exist",
				x.Name)
		}
		c := &t.Columns[at]
		if slices.Contains(x.Columns[:i], c.ID) {
			return t.invalid(fault.InvalidSQL, "has column %s twice in index %s", c.Name, x.Name)
		}
		if err := t.validateIndexedType(x, c); err != nil {
			return err
		}
		if err := t.validatePart(x, x.Part(i), c); err != nil {
			return err
		}
	}
	if len(x.Comment) > MaxComment {
		return t.invalid(fault.InvalidParameter, "has a comment longer than %d bytes on index %s",
			MaxComment, x.Name)
	}
	return t.validateKind(x)
}
