package flows

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// RUN FLOW inserts the document of a queued run into the system shard, whose leader finds it in the
// journal. The insert is an ordinary write of the statement, so the run exists if and only if the
// statement or its transaction commits.

// statementWriter is the part of core/exec's statement.Runner that RUN FLOW needs.
type statementWriter interface {
	Depth() int
	Select(ctx context.Context, query string, sink exec.Sink) error
	Write(ctx context.Context, plan func(*command.Request) (*result.Result, error),
		committed func() error) (result.Rows, error)
}

var runIDColumns = []result.Column{{Name: "run_id", Kind: value.Text, NotNull: true}}

func (s *Service) runNow(ctx context.Context, c *statement.Call, n *ast.RunFlow) (
	*statement.Answer, error,
) {
	w, ok := c.Runner.(statementWriter)
	if !ok {
		return nil, fault.New(fault.Internal, "RUN FLOW must be run by the engine")
	}
	rows, err := w.Write(ctx, func(request *command.Request) (*result.Result, error) {
		receipt, err := s.receiptOf(c.ID, request)
		if err != nil {
			return nil, err
		}
		if id, err := s.requestedRun(receipt); err != nil || id != "" {
			return runIDResult(id, nil), err
		}
		r, err := s.newRun(ctx, c, w, n)
		if err != nil {
			return nil, err
		}
		writes, err := s.queueWrites(r, receipt)
		return runIDResult(r.ID, writes), err
	}, nil)
	return &statement.Answer{Columns: runIDColumns, Rows: rows}, err
}

func runIDResult(id string, writes *writeset.Set) *result.Result {
	return &result.Result{Columns: runIDColumns, Writes: writes,
		Returned: &result.Returned{Rows: [][]value.Value{{result.Text(id)}}}}
}

// newRun returns the run that a RUN FLOW statement asks for, with its arguments evaluated.
func (s *Service) newRun(ctx context.Context, c *statement.Call, w statementWriter, n *ast.RunFlow,
) (*run, error) {
	f, err := s.named(c, &n.FlowRef)
	if err == nil {
		err = cmp.Or(f.runnable(), s.checkPending(f))
	}
	if err == nil && n.Args != "" {
		err = s.checkRecipient(c.ID.User(), f)
	}
	if err != nil {
		return nil, err
	}
	e := event{Seq: s.Clock.Now(), Action: runAction, Time: s.Now().UTC(), Depth: w.Depth()}
	if tooDeep(e.Depth) {
		return nil, fault.New(fault.InvalidSQL, "%v", errCircle)
	}
	if n.Args != "" {
		err := w.Select(ctx, "SELECT "+n.Args, func(res *exec.Result) (err error) {
			others := len(res.Warnings) // those of conversions come with the row
			e.About, err = firstOf(ctx, res, prepared{})
			return cmp.Or(err, steps.CheckArguments(res.Warnings[others:]))
		})
		if err != nil {
			return nil, err
		}
	}
	id := runID(f, ident.SystemShard, e.Seq)
	if node := s.Log.Node(); node > 1 { // the clocks of two nodes can give the same seq
		id += fmt.Sprintf("-n%d", node)
	}
	r := f.run(id, e)
	if s.mayHaveModels() {
		r.setPayer(c.ID.PaidBy())
	}
	return r, nil
}

// queueWrites returns the writes that queue a run and, unless it is "", store its receipt.
func (s *Service) queueWrites(r *run, receipt string) (*writeset.Set, error) {
	writes := new(writeset.Set)
	w, err := catalog.KeptOpenRuns.Put(r.ID, r, 0)
	if err != nil {
		return nil, err
	}
	writes.Add(w)
	if receipt != "" {
		if w, err = catalog.KeptCursors.Put(receiptName(s.Now(), receipt), r.ID, 0); err != nil {
			return nil, err
		}
		writes.Add(w)
	}
	return writes, nil
}

// A shard forgets request ids after a day, but a caller's job queue may retry for longer. A receipt
// in catalog.KeptCursors maps the request to its run for a week. Its name begins with the date, so
// a lookup reads one name per day, and expired receipts form one range.
const (
	receiptPrefix = "request/"
	receiptDays   = 7
)

func receiptDay(t time.Time) string { return receiptPrefix + t.UTC().Format(time.DateOnly) }

func receiptName(t time.Time, receipt string) string { return receiptDay(t) + "/" + receipt }

// receiptOf returns the hash that identifies a request, or "" for nil. It covers the creation times
// of the accounts, so that a new account with a former user's id does not find that user's runs.
func (s *Service) receiptOf(id session.Identity, request *command.Request) (string, error) {
	if request == nil {
		return "", nil
	}
	var text []byte
	for _, user := range []ident.UserID{id.Caller, id.User()} {
		u, _, err := s.Accounts.Account(user)
		if err != nil {
			return "", err
		}
		var created int64
		if u != nil {
			created = u.Created.UnixMicro()
		}
		text = fmt.Appendf(text, "%d/", created)
	}
	sum := sha256.Sum256(fmt.Appendf(text, "%d/%s", request.Hash, request.ID))
	return fmt.Sprintf("%x", sum[:16]), nil
}

// requestedRun returns the id of the run that an earlier copy of a request started, or "".
func (s *Service) requestedRun(receipt string) (id string, err error) {
	if receipt == "" {
		return "", nil
	}
	now := s.Now().UTC()
	for age := 0; age <= receiptDays && id == "" && err == nil; age++ {
		_, err = s.Get(catalog.KeptCursors, receiptName(now.AddDate(0, 0, -age), receipt), &id)
	}
	return id, err
}

// trimReceipts removes expired receipts, if this node leads the system shard.
func (s *Service) trimReceipts(ctx context.Context) error {
	if !s.Leads(ident.SystemShard) {
		return nil
	}
	return system.Retry(ctx, func() error {
		v := s.DB.View()
		defer v.Release()
		var expired []writeset.Write
		flush := func() (err error) {
			if len(expired) > 0 {
				err, expired = s.Write(ctx, expired...), nil
			}
			return err
		}
		err := catalog.KeptCursors.Between(s.DB, v, receiptPrefix,
			receiptDay(s.settled().UTC().AddDate(0, 0, -receiptDays)), false,
			func(name string, seq clock.Seq, _ func(any) error) error {
				expired = append(expired, catalog.KeptCursors.Delete(name, seq))
				if len(expired) < trimChunk {
					return nil
				}
				return flush()
			})
		if err != nil {
			return err
		}
		return flush()
	})
}
