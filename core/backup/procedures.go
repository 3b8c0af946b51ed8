package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// procedureSet holds the procedures of one restore. They return with their grants, in the command
// that makes their namespace visible. Under another name, those that name the original namespace
// are left out, because calling the copy would change the original tables.
type procedureSet struct {
	*restoring
	writes []writeset.Write // that create them
}

// prepare reads and adapts the definitions. The accounts must have been restored.
func (p *procedureSet) prepare() error {
	docs, err := decodeDocs[procedure.Definition](p.chain, catalog.KeptProcedures, p.hasDocument)
	if err != nil {
		return err
	}
	var renamed, closed, restricted, orphans []string
	for _, doc := range docs {
		d := doc.value
		program, err := d.Compile()
		if err != nil {
			return err
		}
		target := cmp.Or(p.As, d.Namespace)
		if target != d.Namespace && program.NamesNamespace(d.Namespace) {
			renamed = append(renamed, d.FullName())
			continue
		}
		if target != d.Namespace && d.AdmitsVisitors() { // the copy has links that were revoked since
			d.Grants = slices.DeleteFunc(d.Grants,
				func(g string) bool { return g == principal.VisitorGrantee })
			closed = append(closed, d.FullName())
		}
		if changed, err := p.restrictCopy(d); err != nil {
			return err
		} else if changed {
			restricted = append(restricted, d.FullName())
		}
		if d.Namespace = target; p.gone.at(doc.seq)(d.By) {
			d.By = ""
		}
		definer, _, err := p.Owners.Accounts.Account(d.By)
		if err != nil {
			return err
		}
		if !program.Invoker && d.DefinerProblem(definer) != "" {
			orphans = append(orphans, d.FullName())
		}
		w, err := catalog.KeptProcedures.Put(d.FullName(), d, 0)
		if err != nil {
			return err
		}
		p.writes = append(p.writes, w)
	}
	p.noteNames("these procedures are not restored under another name, because they refer to the "+
		"original tables", renamed)
	p.noteNames("the copies of these procedures have no grant to visitor", closed)
	p.noteNames("the copies of these procedures have lost grants, because the original has changed "+
		"or its namespace is STRICT", restricted)
	p.noteNames("these procedures can't run until they are replaced, because their definer is not a "+
		"service or dba here", orphans)
	p.added[catalog.KeptProcedures] = len(p.writes)
	return nil
}

// requireDefinitions is requireReleases for the procedures and flows in the scope of the restore.
func (r *restoring) requireDefinitions(ctx context.Context) error {
	procedures, err := decodeDocs[procedure.Definition](r.chain, catalog.KeptProcedures, r.hasDocument)
	flows, flowErr := decodeDocs[flowrun.Definition](r.chain, catalog.KeptFlows, r.hasDocument)
	if err := errors.Join(err, flowErr); err != nil {
		return err
	}
	var params []ast.ProcedureParam
	for _, d := range procedures {
		program, err := d.value.Compile()
		if err != nil {
			return err
		}
		params = append(params, program.Params...)
	}
	for _, f := range flows {
		if f.value.StreamInterval != 0 {
			err := upgrade.Release06.Require(ctx, r.Tables, "the flow option stream_interval")
			if err != nil {
				return err
			}
		}
		for _, v := range f.value.Versions() {
			var steps []ast.FlowStep
			if err := json.Unmarshal(v.Steps, &steps); v.Steps != nil && err != nil {
				return fault.Wrap(fault.Corruption, err, "decode %s in the backup", f.value.FullName())
			}
			for _, s := range steps {
				if s.Push != nil && flowrun.IsPushQuery(s.Push.User) {
					return upgrade.Release06.Require(ctx, r.Tables, flowrun.PushQueryFeature)
				}
			}
			var signature ast.FlowSignature
			if err := json.Unmarshal(v.Signature, &signature); v.Signature != nil && err != nil {
				return fault.Wrap(fault.Corruption, err, "decode %s in the backup", f.value.FullName())
			}
			params = append(params, signature.Params...)
		}
	}
	return procedure.RequireRelease(ctx, r.Tables, params)
}

// restrictCopy is restrictCopies for a procedure. One that was replaced or dropped keeps no grant,
// because its old text may lack a check.
func (p *procedureSet) restrictCopy(d *procedure.Definition) (changed bool, _ error) {
	n := p.original()
	if n == nil {
		return false, nil
	}
	var present procedure.Definition
	if _, err := p.Tables.Get(catalog.KeptProcedures, d.FullName(), &present); err != nil {
		return false, err
	}
	before := len(d.Grants)
	d.Grants = slices.DeleteFunc(d.Grants, func(g string) bool {
		return n.Strict || present.Text != d.Text || !slices.Contains(present.Grants, g)
	})
	return len(d.Grants) < before, nil
}
