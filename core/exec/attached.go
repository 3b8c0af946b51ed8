package exec

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// NewFile is a file that is committed in the same command as the rows that refer to it. Its content
// has already been uploaded.
type NewFile struct {
	ID  string
	Sum string           // the content's checksum
	Who session.Identity // the identity whose Owner gets the file
	// Plan returns the statement that writes the file's row, and the other writes of the same command.
	// again is true if an earlier file of the command has the same content.
	Plan func(again bool) (row Query, beside []command.Write, err error)
	// Release frees the content unless it has become a file. It may be nil.
	Release func(context.Context)
	// Committed is called between the commit and its acknowledgement. It may be nil.
	Committed func(context.Context) error
}

// Attached prepares an uploaded file to be committed with rows of t. id is the request's sender,
// attached is the server's id of the upload, and who.Owner() will own the file.
type Attached func(ctx context.Context, id session.Identity, attached string,
	who session.Identity, t *ddl.Table) (*NewFile, error)

// attach stores the uploads that the statement names with FILE('name'), and replaces those
// expressions in r.st with the files' ids. restore puts the client's text back, and converts the
// position of an error to that text.
func (r *run) attach(ctx context.Context, request *commit.Request) (
	restore func(err error) error, err error,
) {
	sent := r.st
	restore = func(err error) error { return err }
	marks, err := dialect.FileValues(sent.Text, r.x.limits.SQL)
	if err != nil || len(marks) == 0 {
		return restore, err
	}
	for _, m := range marks {
		if r.req.Attached[m.Name] == "" || r.x.Attached == nil {
			return restore, errNotAttached(m)
		}
	}
	restore = func(err error) error {
		r.st = sent
		return restorePosition(err, marks)
	}
	if r.files == nil {
		if err := r.storeAttached(ctx, request, marks); err != nil {
			return restore, err
		}
	}
	r.st = r.withFileIDs(sent, marks)
	return restore, nil
}

func errNotAttached(m dialect.FileValue) error {
	return fault.New(fault.FileNotFound, "file %.100q is not attached; send it with the "+
		"statement, as the form part file:%[1]s", m.Name).At(0, m.Start+1)
}

// explainFiles replaces the INVALID_SQL of a statement that uses FILE('name') in a
// transaction, or without an upload, with an error that gives that reason.
func (r *run) explainFiles(err error) error {
	if !fault.Is(err, fault.InvalidSQL) {
		return err
	}
	marks, failed := dialect.FileValues(r.st.Text, r.x.limits.SQL)
	switch {
	case failed != nil || len(marks) == 0:
		return err
	case r.session.Tx != nil:
		return fault.New(fault.Unsupported, "files can't be stored in a transaction; send the "+
			"statement on its own, or upload the files first and use their "+
			"ids").At(0, marks[0].Start+1)
	case len(r.req.Attached) == 0:
		return errNotAttached(marks[0])
	}
	return err
}

// withFileIDs returns a copy of the statement in which each FILE('name') is that file's id.
func (r *run) withFileIDs(st *dialect.Statement, marks []dialect.FileValue) *dialect.Statement {
	var b strings.Builder
	at := 0
	for _, m := range marks {
		id := placeholderID
		if f := r.files[m.Name]; f != nil {
			id = f.ID
		}
		b.WriteString(st.Text[at:m.Start] + "'" + id + "'")
		at = m.End
	}
	next := *st
	next.Text = b.String() + st.Text[at:]
	return &next
}

// placeholderID stands for a file that has no id yet. It is as long as real ids, which are ULIDs.
const placeholderID = "00000000000000000000000000"

// restorePosition converts an error's position in the text of withFileIDs to the client's text.
func restorePosition(err error, marks []dialect.FileValue) error {
	e := fault.From(err)
	if err == nil || e.Position == 0 {
		return err
	}
	pos := e.Position - 1
	for _, m := range marks {
		if pos < m.Start {
			break
		}
		pos = max(m.Start, pos-len(placeholderID)-len("''")+m.End-m.Start)
	}
	return e.At(e.Statement, pos+1)
}

// storeAttached stores the uploads and sets r.files. They belong to the owner of the written rows,
// so it plans the statement once to find that owner. It stores nothing if no row is written, or if
// an earlier copy of the request has been committed.
func (r *run) storeAttached(
	ctx context.Context, request *commit.Request, marks []dialect.FileValue,
) error {
	sent := r.st
	defer func() { r.st = sent }()
	r.st = r.withFileIDs(sent, marks)
	var first *writeset.Write
	s, err := r.onState(ctx, func(s *reading.State) error {
		if first = nil; request != nil {
			if before, err := r.x.Commits.Recall(s.View, request); before != nil || err != nil {
				return err
			}
		}
		planned, err := r.plan(ctx, s)
		if err != nil {
			return err
		}
		for w := range planned.Writes.All() {
			if first == nil || !first.Table.Refers() && w.Table.Refers() {
				first = w
			}
		}
		return planned.Rows.Close()
	})
	if err != nil {
		return err
	}
	s.Release()
	if first == nil {
		return nil
	}
	// Catch up with the log, because another node may have received and recorded the uploads.
	if err := r.x.Reader.CatchUp(ctx); err != nil {
		return err
	}
	sender, who := r.sender(), r.id
	if owner := first.User; owner != who.Owner() {
		if g, ok := owner.Group(); ok {
			who.Group = g
		} else if who, err = r.x.Accounts.ActAs(ctx, who, string(owner)); err != nil {
			return err
		}
	}
	if err := r.x.Reader.Has(who.Owner()); err != nil { // files are stored on their owner's shard
		return err
	}
	stored := make(map[string]*NewFile)
	for _, m := range marks {
		if stored[m.Name] != nil {
			continue
		}
		stored[m.Name], err = r.x.Attached(ctx, sender, r.req.Attached[m.Name], who, first.Table)
		if err != nil {
			releaseFiles(ctx, stored)
			return err
		}
	}
	r.files = stored
	return nil
}

// sender returns the identity of the request, without the user and group of an EXECUTE AS.
func (r *run) sender() session.Identity {
	id := r.id
	id.As, id.Group = r.req.As, r.req.Group
	return id
}

// filesCommitted calls Committed for the files that the statement has stored. If an earlier copy
// of the request stored them, it may have failed at this step, so they are sent again.
func (r *run) filesCommitted(ctx context.Context) (err error) {
	if r.earlierFiles != nil && r.x.ResendFiles != nil {
		owner, sums := r.earlierFiles.EarlierFiles()
		return r.x.ResendFiles(ctx, owner, sums)
	}
	for _, f := range r.files {
		if f.Committed != nil {
			err = cmp.Or(err, f.Committed(ctx))
		}
	}
	return err
}

// releaseFiles frees the uploads that have not become files.
func releaseFiles(ctx context.Context, files map[string]*NewFile) {
	for _, f := range files {
		if f != nil && f.Release != nil {
			f.Release(ctx)
		}
	}
}

// planFiles plans the rows of the files that the statement stores, on the state that it reads.
func (r *run) planFiles(ctx context.Context, s *reading.State) (list []commit.NewFile, err error) {
	var sums []string
	for _, f := range r.files {
		row, beside, err := f.Plan(slices.Contains(sums, f.Sum))
		if err != nil {
			return nil, err
		}
		sums = append(sums, f.Sum)
		planned, err := r.planFile(ctx, s, f, row)
		if err != nil {
			return nil, err
		}
		list = append(list, commit.NewFile{ID: f.ID, Sum: f.Sum, Row: planned.Writes.Writes(),
			Beside: beside})
	}
	return list, nil
}

func (r *run) planFile(ctx context.Context, s *reading.State, f *NewFile, row Query) (
	*result.Result, error,
) {
	stmts, err := r.x.sessions.Plans.Parse(row.SQL)
	if err != nil {
		return nil, err
	}
	one := r.nested()
	defer one.memory.Close()
	one.id, one.st, one.req = f.Who, &stmts[0], &dispatch.Request{Params: row.Params}
	planned, err := one.plan(ctx, s)
	if err != nil {
		return nil, err
	}
	r.validated.Merge(&one.validated)
	return planned, planned.Rows.Close()
}
