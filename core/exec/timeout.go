package exec

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// timeout returns the time that the statement may take.
func (r *run) timeout() time.Duration {
	if f := r.x.infoOf(r.st).Timeout; f != nil {
		if t := f(r.st.Node); t > 0 {
			return t
		}
	}
	return r.x.limits.StatementTimeout
}

// nameTimeout adds the setting's name to the error of a statement that exceeded
// limits.statement_timeout. ctx is the request's context, whose own deadline does not count.
func (r *run) nameTimeout(ctx context.Context, err error) error {
	limit := r.x.limits.StatementTimeout
	if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil || r.timeout() != limit {
		return err
	}
	e := *fault.From(err)
	if e.Code != fault.StatementTimeout {
		return err
	}
	e.Message += fmt.Sprintf(" (limits.statement_timeout is %s)", limit)
	return &e
}
