package client

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// reasonReconnected is the Reason of a Resync that the client makes because a
// snapshot was cut short with its connection.
const reasonReconnected = "reconnected"

// openLocked returns the message that subscribes under id, resuming when
// there is a cursor.
func (s *Subscription) openLocked(id string) any {
	o := wire.SubscriptionOptions{Policy: s.opts.Policy}
	if s.opts.BatchSize > 0 {
		o.BatchSize = &s.opts.BatchSize
	}
	if s.grown > 0 || s.widened {
		s.cursor = 0 // a grown window is no base of one that begins small again
	}
	s.ready = s.resumesLocked()
	switch {
	case s.place.cursor != "":
		o.Cursor = s.place.cursor
	case s.cursor > 0:
		from := wire.Seq(s.cursor)
		o.From = &from
	case s.opts.LastRows != 0:
		n := max(s.opts.LastRows, 0)
		o.LastRows = &n
	}
	if !s.ready && s.begun {
		s.restartLocked(reasonReconnected)
	}
	s.phase, s.id = active, id
	q := wire.Subscription{ID: id, SQL: s.sql, Params: wire.ListOf(s.params),
		Namespace: cmp.Or(s.opts.Namespace, s.l.c.opts.Namespace),
		Group:     cmp.Or(s.opts.Group, s.l.c.opts.Group), Options: o}
	// Also where the upgrade has said so: a server may forget it at a later authenticate.
	if as := cmp.Or(s.opts.As, s.l.c.opts.As); as != "" {
		q.As = &as
	}
	return wire.Subscribe{Type: wire.TypeSubscribe, Subscription: q}
}

func nextBatch(id string, last clock.Seq) wire.NextBatch {
	seq := wire.Seq(last)
	return wire.NextBatch{Type: wire.TypeNextBatch, SubscriptionID: id, LastSeqID: &seq}
}

// restartLocked tells the reader that a new snapshot follows.
func (s *Subscription) restartLocked(reason string) {
	s.cursor, s.ready, s.begun, s.told, s.pending = 0, false, false, false, nil
	s.place = place{}
	s.asked = false
	s.pushLocked(Event{Kind: Resync, Reason: reason})
}

// handleLocked takes a message of the server about this subscription.
func (s *Subscription) handleLocked(f *frame) {
	switch f.Type {
	case wire.TypeSubscriptionAck:
		s.failures = 0
		s.warnings, s.omitted = f.Warnings, f.OmittedGroups
		s.schemaLocked(f)
		s.ackLocked()
	case wire.TypeInitialData:
		s.batchLocked(f)
	case wire.TypeChange:
		if s.last = nil; f.Append != nil && len(f.Rows) == 1 {
			s.last = f
		}
		s.changeLocked(f)
	case typeAppend:
		if s.last != nil {
			s.changeLocked(expandAppend(f, *s.last))
		}
	case wire.TypeProgress:
		s.omitted = f.OmittedGroups
		s.progressLocked(f)
	case wire.TypeWarning:
		for _, warning := range f.Warnings {
			if !slices.Contains(s.warnings, warning) { // it comes again after a shard has moved
				s.warnings = append(slices.Clip(s.warnings), warning)
			}
		}
	case wire.TypeSchema:
		s.schemaLocked(f)
	case wire.TypeResync:
		s.restartLocked(f.Reason)
	case wire.TypeUnsubscribed:
		if f.Cursor != "" {
			s.progressLocked(f)
		}
		code := endCode(f.Reason)
		s.refusedLocked(code, endMessage(f.Reason), code.Info().Retryable)
	case wire.TypeError:
		s.refusedLocked(f.Code, f.Message, f.Retryable || f.Code.Info().Retryable)
	}
}

// typeAppend is the short form of a change that appends more text to the row of the previous one.
const typeAppend wire.Type = "append"

// expandAppend returns the change that a message of typeAppend stands for.
func expandAppend(short *frame, last frame) *frame {
	row := maps.Clone(last.Rows[0])
	if _, ok := row[system.ColSeq]; ok {
		row[system.ColSeq] = cmp.Or(short.RowSeq, &short.Seq).AppendJSON(nil)
	}
	last.Seq, last.Rows = short.Seq, []map[string]json.RawMessage{row}
	last.Append = &Append{Column: last.Append.Column, Offset: short.Offset, Text: short.Text}
	return &last
}

func (s *Subscription) schemaLocked(f *frame) {
	changed := s.wasAcked && f.SchemaVersion != s.version
	s.version = f.SchemaVersion
	s.layout = layout{schema: newSchema(f.Schema)}
	if len(f.Key) > 0 {
		s.layout.schema.key = f.Key
	}
	if changed {
		s.pending = nil // a commit that had begun is told again
		s.pushLocked(Event{Kind: Altered, Schema: s.layout.schema,
			missed: f.Type == wire.TypeSubscriptionAck && s.ready})
	}
}

func (s *Subscription) batchLocked(f *frame) {
	var last clock.Seq
	if p := f.BatchControl.LastSeqID; p != nil {
		last = clock.Seq(*p)
	}
	done := f.BatchControl.Status == wire.Ready
	if s.told && s.asked {
		s.asked, s.widened = false, true
		s.pushLocked(Event{Kind: Older, Rows: s.layout.rows(f.Rows), Schema: s.layout.schema,
			More: f.BatchControl.HasMore})
		return
	}
	if s.ready && len(f.Rows) == 0 && s.told {
		return // resumed: the reader has its snapshot, and its cursor stands
	}
	e := Event{Kind: Snapshot, Rows: s.layout.rows(f.Rows), Ready: done,
		Schema: s.layout.schema, Seq: last, next: !done}
	if done && !s.ready {
		s.ready, s.cursor, s.place.cursor = true, e.Seq, f.BatchControl.Cursor
		e.cursor = e.Seq
	}
	s.begun = true
	s.told = s.told || done
	if done && s.grown > 0 {
		e.grows = true
		s.askLocked(s.grown)
	}
	s.pushLocked(e)
}

func (s *Subscription) changeLocked(f *frame) {
	seq := clock.Seq(f.Seq)
	if s.passedLocked(f) {
		return
	}
	if len(s.pending) == 0 && len(s.queue) >= s.l.c.opts.QueueSize {
		s.leaveLocked()
		s.phase = lagging
		return
	}
	if len(s.pending) >= maxCommit {
		s.endLocked(fault.New(fault.ResultTooLarge,
			"a commit has more than %d changes; narrow the query with WHERE", maxCommit))
		return
	}
	e := Event{Kind: Kind(f.ChangeType), Reason: f.Reason, Seq: seq, Commit: f.Commit,
		Rows: s.layout.rows(f.Rows), Old: s.layout.rows(f.OldValues),
		Schema: s.layout.schema, Position: f.Position, Append: f.Append}
	s.pending = append(s.pending, e)
	if !f.Commit {
		return
	}
	if s.ready {
		s.reachedLocked(f)
	}
	s.pushLocked(s.pending...)
	s.pending = nil
}

// progressLocked moves the cursor over changes that were not for this query.
func (s *Subscription) progressLocked(f *frame) {
	seq := clock.Seq(f.Seq)
	if s.ready && f.Cursor != "" && len(s.pending) == 0 {
		s.place.cursor = f.Cursor
	}
	if !s.ready || seq <= s.cursor || len(s.pending) > 0 {
		return
	}
	s.cursor = seq
	if n := len(s.queue); n > 0 {
		s.queue[n-1].cursor = seq
	} else {
		s.read = seq
	}
}

// endMessages explains the reasons for which a server ends a query.
var endMessages = map[string]string{
	"unsubscribed":    "the live query ended because it was unsubscribed",
	"killed":          "the live query was ended by KILL LIVE QUERY",
	"table_dropped":   "the live query ended because its table was dropped",
	"schema_changed":  "the live query ended because its table was altered",
	"table_truncated": "the live query ended because its table was truncated",
	"access_revoked":  "the live query ended because you are no longer allowed to read its rows",
	"slow_consumer":   "the live query ended because the client fell too far behind",
	"moved":           "the live query ended because its shard moved to another node",
	"shutting_down":   "the live query ended because the server is shutting down",
	"failed":          "the live query ended because of an error on the server",
}

func endMessage(reason string) string {
	if message, ok := endMessages[reason]; ok {
		return message
	}
	return fmt.Sprintf("the server ended the live query with the reason %q", reason)
}

// endCode returns the code of a reason for which a server ends a query.
func endCode(reason string) fault.Code {
	switch reason {
	case "shutting_down":
		return fault.ShuttingDown
	case "moved":
		return fault.NotLeader
	case "slow_consumer":
		return fault.SlowConsumer
	case "access_revoked":
		return fault.PermissionDenied
	case "table_dropped":
		return fault.TableNotFound
	}
	return "" // unsubscribed, killed, or one of a newer server: it stays ended
}

// refusedLocked decides after an error whether to try again.
func (s *Subscription) refusedLocked(code fault.Code, message string, retryable bool) {
	switch {
	case s.asked && (code == fault.InvalidParameter || code == fault.LiveUnsupportedQuery ||
		code == fault.Unsupported): // the query itself goes on
		s.asked, s.grown = false, 0
		s.pushLocked(Event{Kind: Older, Schema: s.layout.schema, Err: fault.New(code, "%s", message)})
		return
	case code == fault.SlowConsumer && s.opts.Policy == wire.Disconnect:
		s.dropLocked()
		s.endLocked(fault.New(code, "%s; subscribe again from the subscription's cursor", message))
	case code == fault.CursorTooOld && s.resumesLocked():
		s.dropLocked()
		s.restartLocked(string(code))
	case code == fault.SubscriptionLimit && s.patientLocked(),
		retryable && code != fault.SubscriptionLimit:
		// Of the limit: other queries of the user end, and the server may not know
		// yet that a connection is gone, with what was open on it.
		s.dropLocked()
		s.failures++
		s.notBefore = time.Now().Add(s.l.c.backoff(s.failures))
	default:
		if code.Info().Code != code {
			code = fault.Cancelled
		}
		s.dropLocked()
		s.endLocked(fault.New(code, "%s", message))
	}
	s.l.wakeUp()
}
