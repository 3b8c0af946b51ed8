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

// NewFile is a file that is stored in the same command as the rows that refer to it. Its content is
// there already.
type NewFile struct {
	ID  string
	Sum string           // of the content
	Who session.Identity // whose it becomes
	// Plan returns the statement that writes its row, and what goes beside, as of now. again says
	// that an earlier file of the command has the same content.
	Plan func(again bool) (row Query, beside []command.Write, err error)
	// Release frees the content unless it has become a file. It may be nil.
	Release func(context.Context)
	// Committed is called between the commit and its acknowledgement. It may be nil.
	Committed func(context.Context) error
}

// Attached returns a file that came with a request of id's under a name of the server's, to be
// stored with rows of t for who's owner.
type Attached func(ctx context.Context, id session.Identity, attached string,
	who session.Identity, t *ddl.Table) (*NewFile, error)

// attach stores the contents of the files that the statement names by FILE('name'), and has their
// ids stand there. Whose they are follows from the rows, so it is planned once before. restore puts
// the text of the client back, and has err point into it.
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

// explainFiles says why FILE('name') is no value in a statement that failed for it.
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

// marked returns the statement with ids in place of its files.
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

// anyID is as long as the ids of files, which are ULIDs.
const placeholderID = "00000000000000000000000000"

// unmark has an error point into the text as it was sent.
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

// storeAttached stores the contents for the owner of the rows that the statement writes; none where
// it writes no row, or was answered before.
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
	if err := r.x.Reader.CatchUp(ctx); err != nil { // another node may have taken the files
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
	if err := r.x.Reader.Has(who.Owner()); err != nil { // the contents are stored with the shard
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

// releaseFiles frees the contents that a statement has not stored.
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
