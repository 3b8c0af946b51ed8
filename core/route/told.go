package route

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// kind is what a step of a followed live query tells.
type kind string

const (
	kindOpened   kind = "opened" // the live query is open; comes first
	kindAsk      kind = "ask"    // its client is to give a sign of life
	kindAck      kind = "ack"
	kindSchema   kind = "schema"
	kindBatch    kind = "batch"
	kindChange   kind = "change"
	kindProgress kind = "progress"
	kindResync   kind = "resync"
	kindEnded    kind = "ended"
)

// told is a live.Message without the values of its rows, which follow the list: first those of
// Rows, then those of Old.
type told struct {
	Kind kind `json:"kind"`
	// Columns are those of Rows. Where they are missing they are those of the message before.
	Columns []column `json:"columns,omitempty"`
	Rows    int      `json:"rows,omitempty"`

	// Of the beginning.
	Shard     ident.ShardID       `json:"shard,omitempty"`
	ID        ident.LiveID        `json:"id,omitempty"`
	User      ident.UserID        `json:"user,omitempty"`
	Table     ident.TableID       `json:"table,omitempty"`
	Created   time.Time           `json:"created,omitzero"`
	Key       []string            `json:"key,omitempty"`
	Warnings  []string            `json:"warnings,omitempty"`
	Version   ident.SchemaVersion `json:"schema_version,omitempty"`
	BatchSize int                 `json:"batch_size,omitempty"`

	// Of a batch.
	Num    int         `json:"num,omitempty"`
	More   bool        `json:"more,omitempty"`
	Status live.Status `json:"status,omitempty"`

	// Of a change.
	Type       live.ChangeType `json:"type,omitempty"`
	OldColumns []column        `json:"old_columns,omitempty"`
	Old        int             `json:"old,omitempty"` // rows
	Ordered    bool            `json:"ordered,omitempty"`
	Position   int             `json:"position,omitempty"`
	Append     *appended       `json:"append,omitempty"`
	Commit     bool            `json:"commit,omitempty"`
	Step       bool            `json:"step,omitempty"`

	Seq    clock.Seq `json:"seq,omitempty"`    // the cursor, of a change its own
	Groups string    `json:"groups,omitempty"` // the cursor where all groups are followed
	// Omitted is OmittedGroups of live.Ack and live.Progress.
	Omitted int `json:"omitted_groups,omitempty"`
	// Regrouped is as in live.Progress.
	Regrouped bool        `json:"regrouped,omitempty"`
	Reason    string      `json:"reason,omitempty"` // of a change, a resync or the end
	Error     *wire.Error `json:"error,omitempty"`  // of the end
}

// appended is a live.Append.
type appended struct {
	Column string `json:"column"`
	Offset int    `json:"offset"`
	Text   string `json:"text"`
}

// teller sends messages of a live query.
type teller struct {
	send    func(*remote.Step) error
	columns []result.Column // of the last rows
	list    []told
	data    []byte
}

// flush sends what was added.
func (t *teller) flush() error {
	if len(t.list) == 0 {
		return nil
	}
	raw, err := json.Marshal(t.list)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode a live query message for another node")
	}
	// The list goes as data, too: the value of a step is read twice on its way.
	err = t.send(&remote.Step{Data: append(append(raw, '\n'), t.data...)})
	t.list, t.data = t.list[:0], t.data[:0]
	return err
}

// add has a message go with the next flush. columns are those of a batch.
func (t *teller) add(m live.Message, columns []result.Column) {
	var s told
	switch m := m.(type) {
	case live.Ack:
		s = told{Kind: kindAck, Key: m.Key, Warnings: m.Warnings, Version: m.SchemaVersion,
			BatchSize: m.BatchSize, Omitted: m.OmittedGroups}
		t.rows(&s, m.Columns, nil)
	case live.Schema:
		s = told{Kind: kindSchema, Key: m.Key, Version: m.SchemaVersion}
		t.rows(&s, m.Columns, nil)
	case live.Batch:
		s = told{Kind: kindBatch, Num: m.Num, More: m.HasMore, Status: m.Status, Seq: m.LastSeq,
			Groups: m.Groups}
		t.rows(&s, columns, m.Rows)
	case live.Changed:
		s = told{Kind: kindChange, Type: m.Type, Reason: string(m.Reason), Ordered: m.Ordered,
			Position: m.Position, Seq: m.Seq, Commit: m.Commit, Step: m.Step(), Old: len(m.Old)}
		if m.Append != nil {
			a := appended(*m.Append)
			s.Append = &a
		}
		if len(m.Rows) > 0 {
			t.rows(&s, m.Columns, m.Rows)
		}
		if len(m.Old) > 0 {
			s.OldColumns = columnsOf(m.OldColumns)
			t.values(m.Old)
		}
	case live.Progress:
		s = told{Kind: kindProgress, Seq: m.Seq, Groups: m.Groups, Regrouped: m.Regrouped,
			Omitted: m.OmittedGroups}
	case live.Resync:
		s = told{Kind: kindResync, Reason: string(m.Reason)}
	case live.Ended:
		s = told{Kind: kindEnded, Reason: string(m.Reason), Seq: m.Cursor, Groups: m.Groups,
			Error: wire.ErrorOf(m.Err)}
	}
	t.list = append(t.list, s)
}

func (t *teller) rows(s *told, columns []result.Column, rows [][]value.Value) {
	same := len(columns) == len(t.columns) && len(columns) > 0 && &columns[0] == &t.columns[0]
	if !same {
		t.columns, s.Columns = columns, columnsOf(columns)
	}
	s.Rows = len(rows)
	t.values(rows)
}

func (t *teller) values(rows [][]value.Value) {
	for _, row := range rows {
		for _, v := range row {
			t.data = serde.AppendValue(t.data, v)
		}
	}
}

// hearer reads what a teller sends.
type hearer struct {
	columns []result.Column
	data    *serde.Values
}

func (h *hearer) read(s *remote.Step) ([]told, error) {
	var list []told
	line, data, _ := bytes.Cut(s.Data, []byte{'\n'})
	if err := json.Unmarshal(line, &list); err != nil {
		return nil, fmt.Errorf("decode a live query message: %w", err)
	}
	h.data = serde.NewValues(data)
	return list, nil
}

var errNoMessage = errors.New("unknown kind of live query message")

// message returns a message that read has returned; it is called for each, in order.
func (h *hearer) message(s *told) (live.Message, error) {
	if len(s.Columns) > 0 {
		h.columns = resultColumns(s.Columns)
	}
	rows, err := h.rows(s.Rows, len(h.columns))
	if err != nil {
		return nil, err
	}
	switch s.Kind {
	case kindAck:
		return live.Ack{Columns: h.columns, Key: s.Key, Warnings: s.Warnings,
			SchemaVersion: s.Version, BatchSize: s.BatchSize, OmittedGroups: s.Omitted}, nil
	case kindSchema:
		return live.Schema{Columns: h.columns, Key: s.Key, SchemaVersion: s.Version}, nil
	case kindBatch:
		return live.Batch{Rows: rows, Num: s.Num, HasMore: s.More, Status: s.Status,
			LastSeq: s.Seq, Groups: s.Groups}, nil
	case kindChange:
		return h.change(s, rows)
	case kindProgress:
		return live.Progress{Seq: s.Seq, Groups: s.Groups, Regrouped: s.Regrouped,
			OmittedGroups: s.Omitted}, nil
	case kindResync:
		return live.Resync{Reason: live.ResyncReason(s.Reason)}, nil
	case kindEnded:
		e := live.Ended{Reason: live.EndReason(s.Reason), Cursor: s.Seq, Groups: s.Groups}
		if s.Error != nil {
			e.Err = s.Error.Fault()
		}
		return e, nil
	}
	return nil, errNoMessage
}

func (h *hearer) change(s *told, rows [][]value.Value) (live.Message, error) {
	e := &live.Event{
		Type: s.Type, Reason: live.MatchReason(s.Reason), Rows: rows, Ordered: s.Ordered,
		Position: s.Position, Seq: s.Seq, Commit: s.Commit,
	}
	if len(rows) > 0 {
		e.Columns = h.columns
	}
	if s.Append != nil {
		a := live.Append(*s.Append)
		e.Append = &a
	}
	if !s.Step {
		e.OfRow()
	}
	e.OldColumns = resultColumns(s.OldColumns)
	var err error
	e.Old, err = h.rows(s.Old, len(e.OldColumns))
	return live.Changed{Event: e}, err
}

func (h *hearer) rows(n, width int) (rows [][]value.Value, err error) {
	for range n {
		row := make([]value.Value, width)
		for i := range row {
			if row[i], err = h.data.Next(); err != nil {
				return nil, err
			}
		}
		rows = append(rows, row)
	}
	return rows, nil
}
