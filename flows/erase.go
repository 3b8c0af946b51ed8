package flows

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/phrase"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Redactor returns the function that ERASE USER applies to stored flows and runs. It
// deletes the user's flows and runs, and replaces the user's id with alias in all other
// runs. It is called by the engine.
func (s *Service) Redactor(
	ctx context.Context, shard ident.ShardID, user ident.UserID, alias string,
) (func(*catalog.Kept, *catalog.Document) (bool, error), error) {
	// Reloading stops the flows that the erasure has deleted. It also means that a flow which is
	// unknown afterwards was dropped, and is not a new one.
	if err := cmp.Or(s.Log.Barrier(ctx, ident.SystemShard), s.load()); err != nil {
		return nil, err
	}
	e := erasedUser{user, alias}
	s.markInMemory(shard, e)
	return func(k *catalog.Kept, d *catalog.Document) (bool, error) {
		if k == catalog.KeptFlows {
			return e.redactFlow(d)
		}
		return s.redactRun(d, e)
	}, nil
}

// erasedUser is a user who is being erased, and the name that replaces the id.
type erasedUser struct {
	id    ident.UserID
	alias string
}

// redactFlow deletes a flow that the user created, and removes the user from earlier versions of
// other flows.
func (e erasedUser) redactFlow(d *catalog.Document) (changed bool, err error) {
	var f Flow
	if err := json.Unmarshal(d.Text, &f); err != nil {
		return false, err
	}
	if f.By == e.id {
		d.Text = nil
		return true, nil
	}
	for i := range f.Past {
		if v := &f.Past[i]; v.By == e.id {
			v.By, changed = ident.UserID(e.alias), true
		}
	}
	if changed {
		d.Text, err = json.Marshal(&f)
	}
	return changed, err
}

// redactRun deletes or rewrites the document of a run.
func (s *Service) redactRun(d *catalog.Document, e erasedUser) (bool, error) {
	var r run
	if err := json.Unmarshal(d.Text, &r); err != nil {
		return false, err
	}
	if s.belongsTo(&r, e) {
		d.Text = nil
		return true, nil
	}
	if r.Cursor != nil {
		return s.redactCursor(d, &r, e.id)
	}
	if !e.id.NamedInJSON(d.Text) && !r.hasBase64() {
		return false, nil
	}
	before, err := json.Marshal(&r)
	if err != nil {
		return false, err
	}
	r.erased = []erasedUser{e}
	d.Text, err = json.Marshal(s.redacted(&r))
	return !bytes.Equal(before, d.Text), err
}

// hasBase64 reports whether a run has values that a search of its document can't see.
func (r run) hasBase64() (found bool) {
	r.mapValues(func(c cell) cell {
		found = found || c.Kind >= base64Kind
		return c
	})
	return found
}

// belongsTo reports whether a run may hold the user's own data: a row of the user triggered it, or
// it ran as the user. Runs of dropped flows are included, since the flow may have been the user's.
func (s *Service) belongsTo(r *run, e erasedUser) bool {
	f := s.flow(r.Flow)
	if f == nil || r.Event.Owner == e.id {
		return true
	}
	v := f.version(r.Version)
	return v != nil && (v.As == e.id || v.By == e.id || v.By == ident.UserID(e.alias))
}

// markInMemory makes sure that the runs now in memory are stored and shown without the user's id.
// It can't change their values, which their workers read without a lock; see applyErasures.
func (s *Service) markInMemory(shard ident.ShardID, e erasedUser) {
	for id := range s.defs.Load().byID {
		t := s.streamIn(shard, id)
		if t == nil {
			continue
		}
		t.mu.Lock()
		for _, r := range t.runs {
			if !slices.Contains(r.erased, e) {
				r.erased = append(r.erased, e)
			}
		}
		t.mu.Unlock()
	}
}

// redacted returns a copy of a run without the ids in r.erased. If the run is in memory, the lock
// of its stream must be held.
//
// Values that a step may still use are replaced only if they are exactly the id, and values of the
// row only in its AUTHOR column: an id can be "42", and the run of another user must not continue
// with wrong values. For texts that are only displayed, see usesOf.
func (s *Service) redacted(r *run) *run {
	c := *r
	for _, e := range r.erased {
		uses := s.usesOf(r, e)
		c.Error = phrase.Replace(c.Error, e.id, e.alias)
		if uses == asUser {
			c.Error = e.id.ReplaceIn(c.Error, e.alias)
		}
		if uses != asWord {
			c.Steps = e.redactInputs(c.Steps)
		}
		displayOnly := c.State == Completed && c.Parent == "" && uses != asWord
		c.Outputs = maps.Clone(c.Outputs)
		for name, out := range c.Outputs {
			c.Outputs[name] = e.redactValues(out, displayOnly)
		}
		c.Loops = mapLoops(c.Loops, func(row record) record { return e.redactValues(row, false) })
		c.Event.About = e.redactValues(c.Event.About, displayOnly)
		c.Event.New, c.Event.Old = s.redactRow(r, c.Event.New, e), s.redactRow(r, c.Event.Old, e)
	}
	return &c
}

// redactInputs returns a copy of a run's finished steps without the id in their inputs.
func (e erasedUser) redactInputs(steps []done) []done {
	steps = slices.Clone(steps)
	for i := range steps {
		input := slices.Clone(steps[i].Input)
		for j := range input {
			input[j] = e.id.ReplaceIn(input[j], e.alias)
		}
		steps[i].Input = input
	}
	return steps
}

// idUse says what a word that equals an erased id means in the displayed texts of a run.
type idUse int

const (
	// unknownUse: a step has read the word somewhere, so it may be the id. Values lose it, but an
	// error, which is mostly the server's wording, only where it names a user.
	unknownUse idUse = iota
	// asUser: the run has the id as a value, and may have put it into any text.
	asUser
	// asWord: the word comes from what others wrote in the row, the arguments or the flow. It stays.
	asWord
)

// usesOf returns how a run came by a word that equals an erased id.
func (s *Service) usesOf(r *run, e erasedUser) idUse {
	isID := func(text string) bool { return text == string(e.id) }
	isAlias := func(text string) bool { return text == e.alias } // after applyErasures
	quoted := string(value.AppendJSONString(nil, string(e.id)))
	quotesID := func(text string) bool {
		return isID(text) || isAlias(text) || strings.Contains(text, quoted)
	}
	written := false
	for _, row := range []record{r.Event.New, r.Event.Old} {
		if row.hasText(isAlias) ||
			row.hasText(isID) && !reflect.DeepEqual(row, s.redactRow(r, row, e)) {
			return asUser
		}
		written = written || row.hasText(e.id.NamedIn)
	}
	inValues := r.Event.About.hasText(quotesID)
	for _, out := range r.Outputs {
		inValues = inValues || out.hasText(quotesID)
	}
	for _, l := range r.Loops {
		inValues = inValues ||
			slices.ContainsFunc(l.Rows, func(row record) bool { return row.hasText(quotesID) })
	}
	// A completed run has no row any more, but its steps' inputs show what they took from it.
	read := false
	for _, step := range r.Steps {
		inValues = inValues || slices.ContainsFunc(step.Input, quotesID)
		written = written || !read && slices.ContainsFunc(step.Input, e.id.NamedIn)
		read = read || r.Outputs[step.Name].hasText(e.id.NamedIn)
	}
	switch {
	case inValues:
		return asUser
	case written || r.Event.About.hasText(e.id.NamedIn):
		return asWord
	}
	if f := s.flow(r.Flow); f != nil && e.id.NamedIn(f.Text) {
		return asWord
	}
	return unknownUse
}

// hasText reports whether a record has a text, bytes or JSON value that matches.
func (r record) hasText(matches func(string) bool) bool {
	for _, c := range r {
		kind, text, err := c.decoded()
		textual := kind == value.Text || kind == value.Bytes || kind == value.JSON
		if err == nil && textual && matches(text) {
			return true
		}
	}
	return false
}

// redactValues replaces the texts that are the id or, with anywhere, contain it.
func (e erasedUser) redactValues(values record, anywhere bool) record {
	return values.mapped(func(c cell) cell {
		kind, text, err := c.decoded()
		switch {
		case err != nil: // it has no readable value
		case (kind == value.Text || kind == value.Bytes) && (anywhere || text == string(e.id)):
			return textCell(kind, e.id.ReplaceIn(text, e.alias))
		case kind == value.JSON && anywhere:
			id, alias := value.AppendJSONString(nil, string(e.id)), value.AppendJSONString(nil, e.alias)
			return textCell(kind, strings.ReplaceAll(text, string(id), string(alias)))
		}
		return c
	})
}

// redactRow replaces the user as the author of the group's row that triggered a run.
func (s *Service) redactRow(r *run, row record, e erasedUser) record {
	f := s.flow(r.Flow)
	if _, ofGroup := r.Event.Owner.Group(); !ofGroup || f == nil {
		return row
	}
	source := cmp.Or(f.version(r.Version), &f.Version).Table
	t, err := s.Catalog.Snapshot().Table(source.Namespace, string(source.Name))
	if err != nil { // it was dropped, so any column may be the author
		return e.redactValues(row, false)
	}
	if t.AuthorColumn() < 0 {
		return row
	}
	name := t.Columns[t.AuthorColumn()].Name
	author, ok := row[name]
	if !ok { // it was renamed
		return e.redactValues(row, false)
	}
	row = maps.Clone(row)
	maps.Copy(row, e.redactValues(record{name: author}, false))
	return row
}
