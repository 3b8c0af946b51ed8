package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Description lists the parameters and result columns of a statement.
type Description struct {
	// Params has the kind that each parameter is compared with or assigned to, or value.Null.
	Params []value.Kind
	// Columns is nil if the statement has no result, or if the columns are only known once it runs,
	// as for SHOW and CALL.
	Columns []result.Column
}

// Describer describes a query or a write. The query engine provides it.
type Describer func(context.Context, *dialect.Statement, *result.Env) (Description, error)

// Describe returns the parameters and columns of one statement without running it. It needs only
// the catalogue, so any node can answer.
func (x *Executor) Describe(
	ctx context.Context, id session.Identity, req Request, describe Describer,
) (d Description, err error) {
	bound := false
	bind := func(ctx context.Context, st dispatch.Statement) error {
		r := &run{x: x, id: id, req: st.Request, session: st.State, st: st.Parsed, number: 1}
		var err error
		if d, err = r.describe(ctx, describe); x.Reader.Doubts(err) {
			if err = x.Reader.CatchUp(ctx); err == nil {
				d, err = r.describe(ctx, describe)
			}
		}
		if bound = err == nil; !failsAnyExecution(err) {
			return nil
		}
		return err
	}
	params, err := x.sessions.Inspect(ctx, id, req.internal(), bind)
	if err == nil && !bound {
		d = Description{Params: make([]value.Kind, params)}
	}
	return d, err
}

// failsAnyExecution reports whether an error of Describe would also fail every execution. Other
// errors depend on the parameters, on the acting user, or on rows that this node lacks.
func failsAnyExecution(err error) bool {
	switch fault.CodeOf(err) {
	case fault.InvalidSQL, fault.TableNotFound, fault.ColumnNotFound, fault.NamespaceNotFound,
		fault.Cancelled, fault.Internal, fault.Corruption:
		return true
	}
	return false
}

func (r *run) describe(ctx context.Context, describe Describer) (d Description, err error) {
	if r.id, err = r.x.identityFor(ctx, r.id, r.st); err != nil {
		return d, err
	}
	r.memory.Open(r.x.Memory, payerOf(r.id))
	defer r.memory.Close()
	s := r.x.Reader.Present()
	defer s.Release()
	return describe(ctx, r.st, r.env(s))
}
