package exec

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/records/importmark"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// request returns the key and fingerprint under which the statement's result is recorded, so that a
// repeated request gets the same result. It returns nil if there is no request id.
func (r *run) request() (*commit.Request, error) { return r.requestAt(r.number) }

func (r *run) requestAt(number int) (*commit.Request, error) {
	if r.req.RequestID == "" {
		return nil, nil
	}
	buf := make([]byte, 0, 512)
	buf = append(append(buf, r.req.Namespace...), 0)
	buf = append(append(buf, r.identifyingText()...), 0)
	for _, p := range r.req.Params {
		var err error
		if buf, err = value.AppendJSON(append(buf, byte(p.Kind())), p); err != nil {
			return nil, err
		}
		buf = append(buf, 0)
	}
	buf = append(buf, r.id.Group...)
	request := commit.NewRequest(r.recordID(r.id.As, number), buf)
	request.Depth, request.Numbered = cmp.Or(r.req.Depth, r.importDepth()), r.numbered()
	return request, nil
}

// importDepth returns the special Request.Depth that keeps the writes of kalam import from starting
// flows, or 0. It is 0 for users who may not import, so that they can't bypass a flow this way.
func (r *run) importDepth() int {
	switch {
	case !strings.HasPrefix(r.req.RequestID, importmark.RequestPrefix),
		r.x.Deny.Check(r.id.Role, dialect.ImportUserData, nil) != nil:
		return 0
	case r.id.Role == ident.RoleService, r.id.Role == ident.RoleDBA:
		return importmark.File
	}
	return importmark.OwnFile
}

// writer returns the user whose rights a flow's model tools get for this statement's writes: the
// acting user. It is "" for a visitor, for a step with the rights of a back end's flow, and for the
// server's own writes, or importing old messages would make a flow call their tools again.
func (r *run) writer() ident.UserID {
	if r.id.ExemptFromRules || r.id.Caller == principal.Visitor || r.id.Role == ident.RoleSystem {
		return ""
	}
	return r.id.Acting()
}

// payer returns the user who pays for the model calls that the statement's writes lead to.
func (r *run) payer() ident.UserID { return cmp.Or(r.id.PaidBy(), commit.NoPayer) }

// numbered reports whether the request id has a sequence number, so that it is recorded as its
// client's latest request.
func (r *run) numbered() bool { return command.IsNumbered(r.req.RequestID) }

// recordID returns the id under which a statement of the request is recorded. User ids contain no
// zero byte, so the parts never run together.
func (r *run) recordID(as ident.UserID, number int) string {
	return string(r.id.Caller) + "\x00" + string(as) + "\x00" + strconv.Itoa(number) + "\x00" +
		r.req.RequestID
}

// identifyingText returns the text that goes into the request's fingerprint. If the statement may
// hold a password, it is only the kind and the object, since no hash of a password may be stored.
func (r *run) identifyingText() string {
	if r.x.infoOf(r.st).Secret {
		return r.st.Kind.String() + " " + statement.Object(r.st.Node, "")
	}
	return r.st.Text
}

// commitRequest is like request for a whole transaction. number is the position of
// its COMMIT among the request's statements.
func (r *run) commitRequest(number int) *commit.Request {
	if r.req.RequestID == "" {
		return nil
	}
	request := commit.NewRequest(
		r.recordID(r.req.As, number),
		fmt.Appendf(nil, "%s\x00%s%s", r.req.Namespace, r.req.Text(), r.req.Group))
	request.Depth, request.Numbered = r.importDepth(), r.numbered()
	return request
}

// runChange calls do, which changes the catalogue or an account, unless the request repeats one
// that has been answered. Otherwise a delayed DROP TABLE could drop a newer table, or an old
// password replace a new one. With a request id, do continues after the client disconnects, because
// the client may ask for the result again.
func (r *run) runChange(
	ctx context.Context, emit Sink, do func(context.Context) (message string, err error),
) error {
	request, err := r.request()
	if err != nil {
		return err
	}
	if request != nil {
		release, err := r.x.Commits.Claim(ctx, request)
		if err != nil {
			return err
		}
		defer release()
		message, found, err := r.x.Commits.RecallChange(request)
		switch {
		case err != nil:
			return err
		case found:
			return r.emitChange(emit, message)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), r.timeout())
		defer cancel()
	}
	r.unrecordedAnswer = nil
	message, err := do(ctx)
	if err == nil && request != nil {
		err = r.x.Commits.RecordChange(ctx, request, message)
	}
	if err != nil {
		return err
	}
	if r.unrecordedAnswer != nil {
		r.unrecordedAnswer.Message = message
		return r.emitAnswer(emit, r.unrecordedAnswer)
	}
	return r.emitChange(emit, message)
}

// emitChange emits the result of a schema or account change from its new or recorded message.
func (r *run) emitChange(emit Sink, message string) error {
	toAnswer := r.x.infoOf(r.st).Tell
	if toAnswer == nil {
		return emit(&Result{Message: message})
	}
	a, err := toAnswer(message)
	if err != nil {
		return err
	}
	return r.emitAnswer(emit, a)
}

// mustRecordFailure reports whether err is the permanent failure of a retried write, whose earlier
// copy may still be in flight. A retryable error is not recorded: the client sends the id again.
func (r *run) mustRecordFailure(err error) bool {
	if !r.req.Retry || r.req.RequestID == "" || fault.CodeOf(err).Info().Retryable {
		return false
	}
	class := r.st.Kind.Info().Class
	return class == dialect.Write || class == dialect.Transaction || r.session.Tx != nil
}

// recordFailure records failure under the request's id, so that no earlier copy of the request can
// commit afterwards, and returns it. If such a copy has already committed, it emits that result.
func (r *run) recordFailure(ctx context.Context, emit Sink, failure error) error {
	request, isTransaction, err := r.failedRequest()
	if err != nil {
		return err
	}
	if request == nil {
		return failure
	}
	owner := r.id.Owner()
	if n, ok := r.st.Node.(*ast.CopyFile); ok && !isTransaction {
		owner = n.To
	}
	first, err := r.x.Commits.Conclude(ctx, request, owner, failure)
	switch {
	case err != nil:
		return err
	case first == nil:
		return failure
	case isTransaction && r.st.Kind != dialect.Commit:
		return fault.New(fault.TransactionConflict, "the transaction was committed by an earlier "+
			"copy of this request; send the request again to get its result")
	case isTransaction:
		return emit(&Result{Message: committedMessage, Seq: first.Seq()})
	}
	res, err := r.replyFromEarlier(first)
	if err == nil {
		err = r.filesCommitted(ctx)
	}
	if err != nil {
		return err
	}
	return emit(res)
}

// failedRequest returns the request under which the statement's failure is recorded: its own, or
// that of its transaction. It returns nil if the request has no COMMIT for that transaction.
func (r *run) failedRequest() (request *commit.Request, isTransaction bool, err error) {
	switch {
	case r.st.Kind == dialect.Commit:
		return r.commitRequest(r.number), true, nil
	case r.session.Tx == nil && r.st.Kind.Info().Class == dialect.Write:
		request, err = r.request()
		return request, false, err
	}
	return r.nextCommitRequest(), true, nil
}

// nextCommitRequest is commitRequest for the request's next COMMIT, or nil if none follows.
func (r *run) nextCommitRequest() *commit.Request {
	at := slices.IndexFunc(r.rest(), func(st dialect.Statement) bool {
		return st.Kind == dialect.Commit
	})
	if at < 0 {
		return nil
	}
	return r.commitRequest(r.number + at + 1)
}
