package schema

import (
	"context"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// admitEmbeds checks the models of the EMBED columns that next adds to previous, and records their
// fingerprints. previous is nil for a new table.
func (s *steps) admitEmbeds(c *statement.Call, previous, next *ddl.Table) error {
	for i := range next.Columns {
		column := &next.Columns[i]
		if column.Embed == nil || previous != nil && column.Embed.Fingerprint != "" {
			continue
		}
		var d model.Definition
		seq, err := s.Get(catalog.KeptModels, column.Embed.Model, &d)
		switch {
		case err != nil:
			return err
		case !d.Admits(model.Caller{Rights: c.ID}):
			return fault.New(fault.PermissionDenied, "column %s needs EXECUTE on model %s; a dba can "+
				"allow it with GRANT EXECUTE ON MODEL", column.Name, column.Embed.Model)
		case seq == 0:
			return model.NotFound(column.Embed.Model)
		}
		if err := d.CanFill(column); err != nil {
			return err
		}
		column.Embed = d.Stamp(*column.Embed)
		if previous != nil && previous.Column(column.Name) >= 0 {
			warnOfRefill(c, next, column.Name)
		}
	}
	return nil
}

func warnOfRefill(c *statement.Call, t *ddl.Table, column string) {
	warn(c, fmt.Sprintf("column %s of table %s is now NULL in all rows, until their texts are "+
		"embedded again", column, t.FullName()))
}

func warnOfNewURL(c *statement.Call, t *ddl.Table, column *ddl.Column) {
	warn(c, fmt.Sprintf("column %s of table %s keeps its vectors; if the new url serves a different "+
		"model, change the option name too, or drop the column and add it again", column.Name,
		t.FullName()))
}

// usesModel returns the first column of t that the named model fills, or nil. It also looks at the
// definition that a rewrite is about to publish.
func usesModel(t *ddl.Table, name string) *ddl.Column {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Embed != nil && c.Embed.Model == name {
			return c
		}
	}
	if t.Rewrite != nil && t.Rewrite.Target != nil {
		return usesModel(t.Rewrite.Target, name)
	}
	return nil
}

// tablesUsing returns the visible tables that use a model.
func (s *Schema) tablesUsing(name string) []*ddl.Table {
	return slices.DeleteFunc(s.Catalog.Snapshot().All(), func(t *ddl.Table) bool {
		return t.State != ddl.Ready || usesModel(t, name) == nil
	})
}

// DropModel removes the model that is stored at seq, unless a column uses it.
// REQUIRES: it is called within [Schema.Exclusively], with its tables.
func (s *Schema) DropModel(
	ctx context.Context, tables *system.Tables, name string, seq clock.Seq,
) error {
	if using := s.tablesUsing(name); len(using) > 0 {
		return fault.New(fault.InUse, "model %s fills column %s of table %s; first drop the column, or "+
			"redefine it with ALTER TABLE ... MODIFY", name, usesModel(using[0], name).Name,
			using[0].FullName())
	}
	return tables.Write(applied.Mark(ctx), catalog.KeptModels.Delete(name, seq))
}

// PutModel replaces the model that is stored at seq. The same command empties the columns whose
// vectors can't be compared with those of the new definition, and restamps the others.
// REQUIRES: it is called within [Schema.Exclusively], with its tables.
func (s *Schema) PutModel(ctx context.Context, tables *system.Tables, c *statement.Call,
	d *model.Definition, seq clock.Seq,
) error {
	in := &steps{s, tables}
	if err := in.settleOutdated(ctx, d); err != nil {
		return err
	}
	var before, after []*ddl.Table
	for _, t := range s.tablesUsing(d.Name) {
		outdated := outdatedColumns(t, d)
		if len(outdated) == 0 {
			continue
		}
		for _, column := range outdated {
			if d.CanFill(column) != nil {
				return fault.New(fault.InUse, "model %s fills column %s of table %s, so it must embed with "+
					"%d dimensions; create another model, and switch to it with ALTER TABLE %[3]s MODIFY "+
					"%[2]s EMBEDDING(n) EMBED %[5]s USING other_model", d.Name, column.Name, t.FullName(),
					column.Type.Length, column.Embed.Source)
			}
		}
		actions := append(renewals(outdated, d), ddl.NewVersion{})
		next, err := ddl.Alter(t, actions, ddl.Origin{Now: d.Changed, By: d.By})
		if err != nil {
			return err
		}
		before, after = append(before, t), append(after, model.Restamp(next, *d))
	}
	put, err := catalog.KeptModels.Put(d.Name, d, seq)
	if err == nil {
		err = in.replace(applied.Mark(ctx), before, after, put)
	}
	if err == nil {
		err = s.Catalog.Refresh()
	}
	if err != nil {
		return err
	}
	for _, t := range before {
		s.Hub.EndTable(t.ID, live.SchemaChanged)
		for _, column := range outdatedColumns(t, d) {
			if d.Matches(column.Embed) {
				warnOfNewURL(c, t, column)
			} else {
				warnOfRefill(c, t, column.Name)
			}
		}
	}
	for _, t := range after {
		if err := in.finishAlter(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// settleOutdated ends the interrupted changes of the tables whose columns d would change, and
// refuses while one is in progress.
func (s *steps) settleOutdated(ctx context.Context, d *model.Definition) error {
	for _, t := range s.tablesUsing(d.Name) {
		outdated := outdatedColumns(t, d)
		if r := t.Rewrite; r != nil && r.Target != nil {
			outdated = append(outdated, outdatedColumns(r.Target, d)...)
		}
		if len(outdated) == 0 {
			continue
		}
		if err := s.notBuilding(t); err != nil {
			return err
		}
		if err := s.settle(ctx, t); err != nil {
			return err
		}
	}
	return s.Catalog.Refresh()
}

// outdatedColumns returns the columns of t that have another fingerprint of model d.
func outdatedColumns(t *ddl.Table, d *model.Definition) (columns []*ddl.Column) {
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Embed != nil && c.Embed.Model == d.Name && c.Embed.Fingerprint != d.Fingerprint() {
			columns = append(columns, c)
		}
	}
	return columns
}

// renewals returns the actions that empty the columns whose vectors don't match d.
func renewals(columns []*ddl.Column, d *model.Definition) (actions []ddl.Action) {
	for _, c := range columns {
		if !d.Matches(c.Embed) {
			actions = append(actions, &ddl.RenewEmbed{Name: c.Name, Fingerprint: d.Fingerprint()})
		}
	}
	return actions
}

// withCurrentModels returns a restored table without the vectors of models that are defined
// differently on this server. A column whose model is missing keeps them.
func (s *steps) withCurrentModels(t *ddl.Table) (*ddl.Table, error) {
	if !t.HasEmbed() {
		return t, nil
	}
	models, err := model.All(s.DB)
	if err != nil {
		return nil, err
	}
	var actions []ddl.Action
	for i := range models {
		actions = append(actions, renewals(outdatedColumns(t, &models[i]), &models[i])...)
	}
	if len(actions) > 0 {
		if t, err = ddl.Alter(t, actions, ddl.Origin{Now: s.Now().UTC()}); err != nil {
			return nil, err
		}
	}
	return model.Restamp(t, models...), nil
}
