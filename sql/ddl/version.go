package ddl

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Version is a past or current schema of a table. Changed and ChangedBy record when and
// by whom it was created. It also stands for the numbers between the previous entry's and its own;
// see [Table.Locks].
type Version struct {
	Number    ident.SchemaVersion `json:"number"`
	Columns   []Column            `json:"columns"`
	Codec     serde.ID            `json:"codec"`
	Changed   time.Time           `json:"changed,omitzero"`
	ChangedBy ident.UserID        `json:"changed_by,omitempty"`
}

// Versions returns all schema versions of the table, oldest first.
func (t *Table) Versions() []Version {
	return append(append([]Version(nil), t.Past...), t.present())
}

// LastUnrecordedChange returns the time of the last change that may have been a GRANT which
// SelectGranted lacks, because a release before 0.6 has made or forgotten it. It returns the zero
// time if there is none.
func (t *Table) LastUnrecordedChange() time.Time {
	if t.UnrecordedChange != nil {
		return *t.UnrecordedChange
	}
	return t.Changed
}

func (t *Table) present() Version {
	v := Version{Number: t.Version, Columns: t.Columns, Codec: t.Codec,
		Changed: t.Changed, ChangedBy: t.ChangedBy}
	if v.Changed.IsZero() {
		v.Changed, v.ChangedBy = t.Created, t.CreatedBy
	}
	return v
}

// SchemaOf returns the physical schema of rows written with version v, and reports
// whether the table has such a version.
func (t *Table) SchemaOf(v ident.SchemaVersion) (*row.Schema, bool) {
	if v == t.Version {
		return t.Schema(), true
	}
	if v == 0 || v > t.Version {
		return nil, false
	}
	found := t.present()
	if i := slices.IndexFunc(t.Past, func(p Version) bool { return p.Number >= v }); i >= 0 {
		found = t.Past[i]
	}
	found.Number = v
	return found.schema(), true
}

// DefinitionVersion returns the version at which the definition last changed. All later ones were
// made by migrations' locks.
func (t *Table) DefinitionVersion() ident.SchemaVersion { return t.Version - t.Locks }

func (v *Version) schema() *row.Schema {
	s := &row.Schema{Version: v.Number, Codec: v.Codec}
	for i := range v.Columns {
		s.IDs = append(s.IDs, v.Columns[i].ID)
		s.Kinds = append(s.Kinds, v.Columns[i].Type.Kind)
	}
	s.Labels = labels(v.Columns)
	return s
}

// Reader returns a reader that converts records written with the schema stored into
// rows of t. If stored is newer than t, it fails with fault.TransactionConflict, and
// the statement must be planned again with the current definition.
func (t *Table) Reader(stored *row.Schema) (*row.Reader, error) {
	if stored.Version > t.Version {
		return nil, fault.New(fault.TransactionConflict,
			"the schema of table %s changed while the statement ran; run it again", t.FullName())
	}
	fill := make([]value.Value, len(t.Columns))
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Fill == nil {
			continue
		}
		v, err := c.Fill.Literal(c.Type)
		if err != nil {
			return nil, fault.New(fault.Corruption,
				"read the value for older rows of table %s in added column %s: %v",
				t.FullName(), c.Name, err)
		}
		fill[i] = v
	}
	return row.NewReader(stored, t.Schema(), fill), nil
}

// ColumnsJSON returns the columns of the version as a JSON array of objects
// with name, data_type, nullable, default and comment.
func (v *Version) ColumnsJSON() (string, error) {
	type column struct {
		Name     string  `json:"name"`
		DataType string  `json:"data_type"`
		Nullable bool    `json:"nullable"`
		Default  *string `json:"default"`
		Comment  string  `json:"comment,omitempty"`
	}
	all := make([]column, len(v.Columns))
	for i := range v.Columns {
		c := &v.Columns[i]
		all[i] = column{Name: c.Name, DataType: c.Type.SQL(), Nullable: !c.NotNull, Comment: c.Comment}
		if c.Default != nil && !c.Default.Null {
			text := c.Default.SQL()
			all[i].Default = &text
		}
	}
	doc, err := json.Marshal(all)
	if err != nil {
		return "", fault.Wrap(fault.Internal, err, "encode the columns of schema version %d", v.Number)
	}
	return string(doc), nil
}

// HistoryHeader returns the columns of DESCRIBE t HISTORY.
func HistoryHeader() []Column {
	return []Column{
		{Name: "version", Type: Type{Kind: value.Int64}, NotNull: true},
		{Name: "changed_at", Type: Type{Kind: value.Timestamp}},
		{Name: "changed_by", Type: Type{Kind: value.Text}},
		{Name: "columns", Type: Type{Kind: value.JSON}, NotNull: true},
	}
}

// History returns the rows of DESCRIBE t HISTORY, oldest version first.
func History(t *Table) ([][]value.Value, error) {
	var rows [][]value.Value
	for _, v := range t.Versions() {
		doc, err := v.ColumnsJSON()
		if err != nil {
			return nil, err
		}
		at, by := value.NullValue, value.NullValue
		if !v.Changed.IsZero() {
			at = value.NewTimestamp(v.Changed)
		}
		if v.ChangedBy != "" {
			by = value.NewText(string(v.ChangedBy))
		}
		rows = append(rows, []value.Value{value.NewBigInt(int64(v.Number)), at, by,
			value.NewString(value.JSON, doc)})
	}
	return rows, nil
}
