package flows

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// A step with PARTS leaves out its oldest turns when they exceed the limits of MESSAGES or the
// model's context. Each row of the user begins a turn, even if the one before it got no answer.
// Otherwise a question that can't be answered would become a part of all later ones.

var errLongMessages = fault.New(fault.PayloadTooLarge, "MESSAGES has more than %d rows or %d "+
	"bytes; select only the latest messages", maxMessages, maxMessageBytes)

// selection collects the rows of MESSAGES.
type selection struct {
	withParts bool
	rows      []selectedRow
	size      int
	// answer is the latest row, while that is the assistant's. At the end it is the one to replace.
	answer   *selectedRow
	omitted  int  // turns
	skipping bool // the latest turn is among them
}

type selectedRow struct {
	role     modelapi.Role
	messages []modelapi.Message
	file     string
	size     int
}

func (s *selection) add(row record) error {
	r, err := s.convert(row)
	switch {
	case err != nil || s.withParts && r.messages == nil:
		return err
	case !s.withParts || r.role == modelapi.RoleSystem:
		return s.keep(r)
	case s.answer != nil && !s.skipping:
		err = s.keep(*s.answer)
	}
	if r.role == modelapi.RoleAssistant {
		s.answer = &r
		return err
	}
	s.answer, s.skipping = nil, false
	return cmp.Or(err, s.keep(r))
}

func (s *selection) convert(row record) (r selectedRow, err error) {
	m, err := messageOf(row)
	if err != nil {
		return r, err
	}
	var parts string
	if s.withParts {
		_, parts, err = row["parts"].Decoded()
	}
	if s.withParts && err == nil && m.Role == modelapi.RoleUser {
		_, r.file, err = row["file"].Decoded()
	}
	r.role, r.size = m.Role, max(len(m.Text), len(parts))+len(r.file)
	if r.messages = messagesOfParts(m, parseParts(parts)); r.messages == nil && r.file != "" {
		r.messages = []modelapi.Message{m}
	}
	if err == nil && (m.Text != "" || r.messages != nil) {
		err = checkRole(m.Role)
	}
	return r, err
}

func (s *selection) keep(r selectedRow) error {
	s.rows, s.size = append(s.rows, r), s.size+r.size
	for len(s.rows) > maxMessages || s.size > maxMessageBytes {
		if !s.withParts || !s.dropOldestTurn() {
			return errLongMessages
		}
	}
	return nil
}

func (s *selection) dropOldestTurn() bool {
	var turns turnCounter
	s.rows = slices.DeleteFunc(s.rows, func(r selectedRow) bool {
		if turns.next(r.role) != 1 {
			return false
		}
		s.size -= r.size
		return true
	})
	s.omitted, s.skipping = s.omitted+1, turns == 1
	return turns > 0
}

// turnCounter numbers the turns of a conversation from 1.
type turnCounter int

// next returns the turn of the next message, or 0 for an instruction.
func (n *turnCounter) next(role modelapi.Role) int {
	if role == modelapi.RoleSystem {
		return 0
	}
	if role == modelapi.RoleUser || *n == 0 {
		*n++
	}
	return int(*n)
}

// shorten removes the older half of the earlier turns, or more if there are many. It reports
// whether there were any.
func (c *conversation) shorten() bool {
	const manyTurns = 32
	var all, turns turnCounter
	for _, m := range c.History {
		all.next(m.Role)
	}
	earlier := int(all) - 1
	omit := earlier - earlier/2
	if earlier > manyTurns {
		omit = earlier - earlier/4
	}
	var kept []modelapi.Message
	files := make(map[int]string)
	for i, m := range c.History {
		if n := turns.next(m.Role); n > 0 && n <= omit {
			c.TurnStart--
			continue
		}
		if file := c.Files[i]; file != "" {
			files[len(kept)] = file
		}
		kept = append(kept, m)
	}
	c.History, c.Files, c.OmittedTurns = kept, files, c.OmittedTurns+omit
	return omit > 0
}

// mayBeAboutFiles reports whether a failed request is worth repeating with fewer files. Providers
// have many ways to refuse one, including a status 500 for each attempt.
func (g *generation) mayBeAboutFiles(err error) bool {
	if status, ok := errors.AsType[*statusError](err); ok {
		return status.status == http.StatusInternalServerError && g.stream.failsForGood(g.run, err)
	}
	return fault.Is(err, fault.InvalidParameter)
}

// askWithinContext is ask, repeated with less of the earlier turns while they are in the way.
func (g *generation) askWithinContext(ctx context.Context) (modelapi.Answer, error) {
	for before, wasCut := g.Text, false; ; {
		answer, err := g.ask(ctx)
		switch reason := detail.ReasonOf(err); {
		case g.TurnStart == 0:
			return answer, err
		case reason == detail.ModelContextFull && g.shorten():
		case err == nil && answer.ContextFull && !wasCut && g.shorten():
			wasCut = true // only once, since it is paid for, and the model may never stop
		case g.sentOldFiles && !g.NoOldFiles && g.mayBeAboutFiles(err):
			g.NoOldFiles = true
		default:
			return answer, err
		}
		if err := cmp.Or(g.resetText(ctx, before), g.store(&g.conversation, false)); err != nil {
			return modelapi.Answer{}, err
		}
	}
}
