package importer

import (
	"context"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// retrySize is how many rows are sent together behind one that the server refused. It doubles
// with each request that succeeds.
const retrySize = 16

// refusal is the error of a row that the server does not take.
type refusal struct{ err error }

// Error implements error.
func (r *refusal) Error() string { return fault.From(r.err).Message }

// Unwrap implements errors.Unwrap.
func (r *refusal) Unwrap() error { return r.err }

// deliver sends a batch. The server takes the rows of a request all or not at all; when it
// refuses one, that one is left out, or ends the import where none may be.
func (s *sender) deliver(ctx context.Context, b *batch, id string) error {
	request := s.request
	if s.OwnerColumn != "" {
		request = s.requestForOwners
	}
	for at, size := 0, len(b.lines); at < len(b.lines); {
		n := min(size, len(b.lines)-at)
		part := fmt.Sprintf("%s-%d-%d", id, at, n)
		bad, err := request(ctx, b, part, at, at+n)
		switch {
		case err == nil:
			at, size = at+n, size*2
		case fault.Is(err, fault.PayloadTooLarge) && n > 1:
			size = n / 2 // nothing of it was read
		case bad < 0:
			return err
		case s.SkipErrors == "":
			return &refusal{s.at(b.lines[at+bad], err)}
		case bad > 0:
			size = bad
		default:
			b.misfits = append(b.misfits, b.raw[at])
			at, size = at+1, retrySize
		}
	}
	return nil
}

// request sends the rows from..to of a batch. It returns the position among them of the one that
// the server refused, or -1.
func (s *sender) request(
	ctx context.Context, b *batch, id string, from, to int,
) (bad int, err error) {
	values := b.values[from*len(s.targets) : to*len(s.targets)]
	sql, params, rowsAt := s.insert.statement(values)
	rs, err := s.Client.Do(ctx, client.Request{SQL: sql, Params: params, Group: s.Group,
		RequestID: id, Retry: s.begun.Running})
	if err == nil {
		if s.SkipExisting {
			b.existing += int64(len(values)/len(s.targets)) - rs.Results[0].RowCount
		}
		return -1, nil
	}
	return s.refusedRow(b, sql, rowsAt, err)
}

// refusedRow returns the row of an INSERT that an error is about, or -1.
func (s *sender) refusedRow(b *batch, sql string, rowsAt int, err error) (bad int, _ error) {
	f := fault.From(err)
	switch f.Code {
	case fault.PayloadTooLarge:
		return 0, err
	case fault.DuplicateKey, fault.NotNullViolation, fault.CheckViolation, fault.TypeMismatch,
		fault.ForeignKeyViolation,
		fault.ValueOutOfRange:
		if f.Position > rowsAt {
			return strings.Count(sql[rowsAt:min(f.Position, len(sql))], "(") - 1, err
		}
	case fault.InvalidParameter:
		if s.begun.Running {
			return -1, fault.Wrap(f.Code, err, "the rows starting at %s %d have changed in the "+
				"file since an earlier run sent them; check which of them are in the table, then "+
				"resume with --from ROW", s.source.unit(), b.lines[0])
		}
	}
	return -1, err
}
