package flows

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/identity/tokenclaim"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// The asker of a run is the user who wrote its change. Tools run as that user.

var errNoAsker = flowrun.Permanent(fault.New(fault.PermissionDenied, "TOOLS run as the user who "+
	"wrote the triggering change, and this run has none: the change was not written by or for a "+
	"user, is replayed or imported, or was read after more than a day; write the row as a user, "+
	"for example with EXECUTE AS USER"))

// generates reports whether a version has a GENERATE step and is triggered by a table.
func (v *Version) generates() bool {
	return v.Table.Name != "" &&
		slices.ContainsFunc(v.Steps, func(s ast.FlowStep) bool { return s.Generate != nil })
}

// NeedsWriter reports whether a flow needs to know who changes an owner's rows of a table. The
// engine calls this for each write.
func (s *Service) NeedsWriter(t *ddl.Table, owner ident.UserID) bool {
	defs := s.defs.Load()
	return defs != nil && defs.generating > 0 &&
		(defs.generatesFor(t, "") || owner != "" && defs.generatesFor(t, owner))
}

// announceTimeout bounds the wait for a slow node.
const announceTimeout = 10 * time.Second

// announce has all nodes load a new flow, so that NeedsWriter knows of it before CREATE FLOW
// returns. The flow exists either way, so a failure is a warning.
func (s *Service) announce(ctx context.Context, c *statement.Call) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	args, err := json.Marshal(question{Load: true})
	if err == nil && s.Wiring.AskAllFlows != nil {
		err = s.Wiring.AskAllFlows(ctx, args)
	}
	if err != nil {
		if c.Warnings == nil {
			c.Warnings = new([]string)
		}
		*c.Warnings = append(*c.Warnings, "not all nodes have confirmed the flow, so TOOLS may be "+
			"refused for rows that are written in the next seconds: "+fault.From(err).Message)
	}
}

func (d *definitions) generatesFor(t *ddl.Table, owner ident.UserID) bool {
	for range d.find(indexKey{byGenerating, t.FullName(), owner}) {
		return true
	}
	return false
}

// noteAsker stores the writer of a new run's change in the run, if it has a use for one. A replay
// has none, or it would call tools a second time for one question.
func (p *events) noteAsker(r *run) error {
	if !r.of.generates() || p.flow.replays(r.Event.Seq) {
		return nil
	}
	writer, err := p.writerAt(r.Event.Seq)
	if writer != "" {
		r.SetUser(flowrun.AskerOutput, writer)
	}
	return err
}

func (p *events) writerAt(seq clock.Seq) (ident.UserID, error) {
	if p.restored != nil {
		return p.restored.writer, nil
	}
	part, err := p.stream.Feed.Machine.Partition(p.stream.id)
	if err != nil {
		return "", err
	}
	return commit.WriterAt(p.view, part, seq)
}

// asker returns the identity that a run's tools have now, or why they are refused. It always has
// the role user. The flow's creator must be allowed to act for the asker, or a user's own flow
// could borrow the rights of anyone whose procedure call writes to that user's rows.
func (s *Service) asker(r *run) (id session.Identity, refused, err error) {
	user := r.AskerID()
	if user == "" {
		return id, errNoAsker, nil
	}
	by, err := s.authorize(r)
	if err != nil {
		return id, nil, err
	}
	denied, err := s.actFor(by, user)
	if err != nil {
		return id, nil, err
	}
	_, erased, err := s.userGone(r, user, true)
	if err != nil {
		return id, nil, err
	}
	account, _, err := s.Accounts.Account(user)
	switch {
	case err != nil:
		return id, nil, err
	case denied != nil || erased || account != nil && account.Suspended != nil:
		return id, flowrun.Permanent(fault.New(fault.PermissionDenied, "TOOLS run as the user who "+
			"wrote the triggering change, but that user is suspended, dropped or erased, or the flow's "+
			"creator may not act for them; retry the run once that has changed, or cancel it")), nil
	}
	id = session.Identity{Caller: user, Role: ident.RoleUser, ReadOnly: by.ReadOnly,
		Claims: string(tokenclaim.Deferred)}
	id.Group, _ = r.Event.Owner.Group()
	if account != nil {
		id.Epoch, id.ReadOnly = account.Epoch, id.ReadOnly || account.ReadOnly
	}
	id.Payer, err = s.payer(r, by)
	return id, nil, err
}

// checkAsker fails a step with tools that has nobody to run them as.
func (g *generation) checkAsker() error {
	if len(g.Tools) == 0 {
		return nil
	}
	_, refused, err := g.stream.asker(g.run)
	if err != nil {
		return err
	}
	return refused
}
