package procedurestmt

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// describer is the part of the query engine that finds a statement's columns without running it.
type describer interface {
	ResultColumns(ctx context.Context, sql string, env *result.Env) ([]result.Column, error)
}

// field is a parameter, or a column of the result.
type field struct {
	Name     string   `json:"name"`
	Types    []string `json:"types"` // two, if a NULL argument changes the type
	Nullable bool     `json:"nullable"`
	Optional bool     `json:"optional,omitempty"` // a parameter with a default
}

// typesOf returns the column types of SHOW PROCEDURES. Users are not told the result's columns,
// since they can also list procedures that they may not call.
func (p *Parts) typesOf(
	ctx context.Context, c *statement.Call, d *procedure.Definition, program *procedure.Program,
) (value.Value, error) {
	var types struct {
		Parameters []field `json:"parameters"`
		Result     []field `json:"result"` // nil if unknown
	}
	types.Parameters = make([]field, len(program.Params))
	for i, param := range program.Params {
		types.Parameters[i] = field{Name: param.Name, Types: []string{param.Type.SQL()}, Nullable: true,
			Optional: param.Default != nil}
	}
	if engine, ok := p.SQL.(describer); ok && c.ID.Role != ident.RoleUser {
		rights := c.Rights()
		rights.Seen = nil // no rows are read, so there is nothing to audit
		types.Result = resultOf(ctx, engine, program, result.Env{
			Catalog: rights.Catalog, Namespace: d.Namespace, Rights: rights, Caller: c.ID.Caller,
		})
	}
	text, err := json.Marshal(types)
	return value.NewString(value.JSON, string(text)), err
}

// resultOf returns the columns of the last step, or nil if they can't be resolved.
func resultOf(
	ctx context.Context, engine describer, program *procedure.Program, env result.Env,
) (fields []field) {
	samples := make(map[string]value.Value) // by "parameter" or "step.column"
	for _, param := range program.Params {
		samples[param.Name] = sample(param.Type.Kind, param.Type.Length)
	}
	for i := range program.Steps {
		step := &program.Steps[i]
		if step.Raises || step.Owner != nil {
			fields = []field{}
			continue
		}
		fields, env.Params = nil, samplesFor(step, samples)
		if env.Params == nil {
			continue
		}
		columns, err := engine.ResultColumns(ctx, step.SQL, &env)
		if err != nil {
			continue // CREATE PROCEDURE and CALL report it
		}
		env.Params = nil
		withNulls, _ := engine.ResultColumns(ctx, step.SQL, &env) // fails if a step needs a count
		labels := make([]string, len(columns))
		for j := range columns {
			labels[j] = columns[j].Name
		}
		fields = []field{}
		for j, name := range step.ColumnNames(labels) {
			samples[step.Name+"."+name] = sample(columns[j].Kind, columns[j].Length)
			f := field{Name: labels[j], Types: []string{columns[j].Kind.SQL()}, Nullable: true}
			if strings.HasPrefix(f.Name, "$") {
				f.Name = name
			}
			if j < len(withNulls) {
				f.admit(&columns[j], &withNulls[j])
			}
			fields = append(fields, f)
		}
	}
	return fields
}

// admit adds what a column is when the step's values are NULL.
func (f *field) admit(c, withNulls *result.Column) {
	// A write in a procedure returns NULL for _seq and _updated.
	f.Nullable = !c.NotNull || !withNulls.NotNull ||
		f.Name == system.ColSeq || f.Name == system.ColUpdated
	if k := withNulls.Kind; k != c.Kind && k != value.Text { // a column of only NULL is TEXT
		f.Types = append(f.Types, k.SQL())
	}
}

// samplesFor returns a value for each of a step's references, or nil if one is unknown.
func samplesFor(step *procedure.Step, samples map[string]value.Value) []value.Value {
	params := make([]value.Value, len(step.References))
	for i, ref := range step.References {
		key := ref.Column()
		if ref.Of == steps.Prefix {
			key = strings.ToLower(ref.Path[0]) + "." + key
		}
		if params[i] = samples[key]; params[i].IsNull() {
			return nil
		}
	}
	return params
}

// sample returns some value of a kind, or NULL if there is none.
func sample(kind value.Kind, length int) value.Value {
	text := "1"
	switch kind {
	case value.Enum, value.File: // steps get these as text
		kind = value.Text
	case value.Bool:
		return value.NewBool(true)
	case value.Bytes:
		return value.NewString(kind, text)
	case value.Date, value.DateTime, value.Timestamp:
		text = "2000-01-01"
	case value.Time:
		text = "00:00:01"
	case value.UUID:
		text = strings.Repeat("0", 32)
	case value.Embedding:
		text = "[1" + strings.Repeat(",1", max(0, length-1)) + "]"
	}
	v, err := value.Parse(kind, text)
	if err != nil {
		return value.NullValue
	}
	return v
}
