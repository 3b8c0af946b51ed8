package chat

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// A step with PARTS leaves out its oldest turns when they exceed the limits of MESSAGES or the
// model's context. Each row of the user begins a turn, even if the one before it got no answer.
// Otherwise a question that can't be answered would become a part of all later ones.

var errLongMessages = fault.New(fault.PayloadTooLarge, "MESSAGES has more than %d rows or %d "+
	"bytes; select only the latest messages", maxMessages, maxMessageBytes)

// Selection collects the rows of MESSAGES.
type Selection struct {
	WithParts bool // the step has PARTS

	rows []selectedRow
	size int
	// answer is the latest row, while that is the assistant's. At the end it is the one to replace.
	answer   *selectedRow
	omitted  int  // turns
	skipping bool // the latest turn is among them
	// asked is set if a row of the user since the assistant's last has content. blank is set if the
	// latest question has none, so that the one before it would be answered again.
	asked, blank bool
}

type selectedRow struct {
	role     modelapi.Role
	messages []modelapi.Message
	file     string
	size     int
}

// Add adds the next row.
func (s *Selection) Add(row flowrun.Record) error {
	r, err := s.convert(row)
	switch r.role {
	case modelapi.RoleUser:
		s.asked = s.asked || r.messages != nil
		s.blank = !s.asked
	case modelapi.RoleAssistant:
		s.asked = false
	}
	switch {
	case err != nil || s.WithParts && r.messages == nil:
		return err
	case !s.WithParts || r.role == modelapi.RoleSystem:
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

// HasAnswer reports whether the last row is the assistant's, which the step replaces.
func (s *Selection) HasAnswer() bool { return s.answer != nil }

// AddSelection adds the selected rows to the conversation.
func (c *Conversation) AddSelection(s *Selection) {
	s.omitWholeStep()
	c.Files, c.OmittedTurns = make(map[int]string), s.omitted
	for _, row := range s.rows {
		if row.file != "" {
			c.Files[len(c.History)] = row.file
		}
		c.History = append(c.History, row.messages...)
	}
}

// CheckQuestion fails unless the conversation, which began with s, ends with a question.
func (c *Conversation) CheckQuestion(s *Selection) error {
	switch last := LastTurn(c.History); {
	case s.skipping:
		return errLongMessages
	case s.WithParts && s.blank:
		return fault.New(fault.InvalidParameter, "there is nothing to answer: the last question in "+
			"MESSAGES is empty; give it a content or a file")
	case last < 0 || c.History[last].Role != modelapi.RoleUser:
		return fault.New(fault.InvalidParameter, "there is nothing to answer: the last row of "+
			"MESSAGES that has content must have the role user; check the query's WHERE and ORDER BY")
	}
	return nil
}

func (s *Selection) convert(row flowrun.Record) (r selectedRow, err error) {
	m, err := messageOf(row)
	if err != nil {
		return r, err
	}
	var parts string
	if s.WithParts {
		_, parts, err = row["parts"].Decoded()
	}
	if s.WithParts && err == nil && m.Role == modelapi.RoleUser {
		_, r.file, err = row["file"].Decoded()
	}
	parsed, size := ParseParts(parts), len(parts)
	for i := range parsed {
		size -= parsed[i].repeatedBytes()
	}
	r.role, r.size = m.Role, max(len(m.Text), size)+len(r.file)
	if r.messages = messagesOfParts(m, parsed); r.messages == nil && r.file != "" {
		r.messages = []modelapi.Message{m}
	}
	if err == nil && (m.Text != "" || r.messages != nil) {
		err = checkRole(m.Role)
	}
	return r, err
}

func (s *Selection) keep(r selectedRow) error {
	s.rows, s.size = append(s.rows, r), s.size+r.size
	for len(s.rows) > maxMessages || s.size > maxMessageBytes {
		if !s.WithParts || !s.dropOldestTurn() {
			return errLongMessages
		}
	}
	return nil
}

// omitWholeStep leaves out up to an eighth of the turns in addition to those over the limits.
func (s *Selection) omitWholeStep() {
	var turns turnCounter
	for _, r := range s.rows {
		turns.next(r.role)
	}
	for step := StepUpTo(int(turns) / 8); s.omitted%step != 0; {
		s.dropOldestTurn()
	}
}

// StepUpTo returns the largest power of two up to n, or 1. Omitting turns in multiples of it keeps
// the first turn the same in several requests, so that the provider finds them in its cache.
func StepUpTo(n int) int { return 1 << (bits.Len(uint(max(n, 1))) - 1) }

func (s *Selection) dropOldestTurn() bool {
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

// ErrMessageColumns refuses a query of MESSAGES that lacks a column.
var ErrMessageColumns = fault.New(fault.ColumnNotFound, "MESSAGES needs the columns role and "+
	"content; name them with AS, as in SELECT role, text AS content")

// messageOf converts a row of MESSAGES. Its text is empty if the content is NULL.
func messageOf(row flowrun.Record) (m modelapi.Message, err error) {
	roleCell, hasRole := row["role"]
	contentCell, hasContent := row["content"]
	if !hasRole || !hasContent {
		return m, ErrMessageColumns
	}
	_, content, err := contentCell.Decoded()
	return modelapi.Message{Role: modelapi.Role(roleCell.Textual()),
		Text: strings.ToValidUTF8(content, "\uFFFD")}, err
}

func checkRole(role modelapi.Role) error {
	if role != modelapi.RoleSystem && role != modelapi.RoleUser && role != modelapi.RoleAssistant {
		return fault.New(fault.InvalidParameter, "a row of MESSAGES has the role %q; use system, "+
			"user or assistant, or leave the row out", fault.Excerpt(string(role), 40))
	}
	return nil
}
