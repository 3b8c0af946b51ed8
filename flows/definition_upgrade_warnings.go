package flows

import (
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/flows/internal/httpcall"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlchanges"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// upgradeWarnings returns the rows of system.upgrade_warnings for flows.
func (s *Service) upgradeWarnings(ctx context.Context, flows []*Flow) (rows [][]value.Value) {
	for _, f := range flows {
		effects, fails := s.changesSince02(ctx, f)
		if !fails && strings.Contains(f.When, "||") { // core/listing looks at the steps
			if err := s.checkStored(ctx, f); err != nil {
				effects, fails = []string{fault.From(err).Message}, true
			}
		}
		if len(effects) > 0 {
			rows = append(rows, []value.Value{result.Text("flow"), result.Text(f.FullName()),
				value.NewBool(fails), result.Text(strings.Join(effects, "; ")), value.NullValue})
		}
	}
	return rows
}

// changesSince02 describes what has changed for a flow that release 0.2 created, and reports
// whether its runs now fail.
func (s *Service) changesSince02(ctx context.Context, f *Flow) (effects []string, fails bool) {
	if f.Role != "" { // later releases record it
		return nil, false
	}
	texts := []string{f.When}
	for i := range f.Steps {
		step := &f.Steps[i]
		if step.HTTP != nil && httpcall.HasSecretInURL(step.HTTP) {
			return []string{"${name} in a URL is a secret; for the text, write %24%7Bname%7D"},
				len(f.Secrets) == 0
		}
		if f.As == "" && !f.Own && altersGroup(step.SQL) {
			effects = append(effects, "ALTER GROUP has the rights of the flow's creator, not those "+
				"of the row's owner; to keep those, use EXECUTE AS USER EVENT.owner (...)")
		}
		texts = append(texts, queriesOf(step)...)
	}
	if err := s.checkStored(ctx, f); err != nil {
		return []string{fault.From(err).Message}, true
	}
	columns := s.columnsInReach(f)
	for _, text := range texts {
		effects = append(effects, sqlchanges.Since02(text, columns)...)
	}
	slices.Sort(effects)
	return slices.Compact(effects), false
}

// checkStored returns the error with which this release would refuse to create a flow.
func (s *Service) checkStored(ctx context.Context, f *Flow) error {
	v := f.Version
	v.Steps = slices.Clone(v.Steps) // check may name them
	return s.check(ctx, f, &v)
}

// columnsInReach returns the columns of the tables whose names occur in a flow.
func (s *Service) columnsInReach(f *Flow) sqlchanges.Columns {
	columns, text := sqlchanges.Columns{}, strings.ToLower(f.Text)
	for _, t := range s.Catalog.Snapshot().All() {
		if strings.Contains(text, string(t.Name)) {
			for _, c := range t.Columns {
				columns[c.Name] = append(columns[c.Name], c.Type.Kind)
			}
		}
	}
	return columns
}
