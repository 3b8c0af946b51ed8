package flows

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/privacy/phrase"
)

// An id can also be a word or a number, so an erasure never edits a text in another user's run.
// The alias replaces the values that are known to be the id. If the run involves the user, any
// other text that contains the id is removed as a whole. A value that a step may still use is only
// hidden until the run ends; see run.Erased.

// redacted returns a copy of a run without the users in r.erased and r.Erased. If the run is in
// memory, the lock of its stream must be held.
func (s *Service) redacted(r *run) *run {
	c := *r
	for _, e := range r.erased {
		if !c.involves(e) {
			continue
		}
		if c.askerID() == e.id { // its tools have returned the user's own data
			c.dropConversations()
		}
		c.Event.New, c.Event.Old = s.markAuthor(r, c.Event.New), s.markAuthor(r, c.Event.Old)
		c.replaceID(e)
		c.addErased(e.id)
	}
	c.removeTexts()
	return &c
}

// addErased adds users to r.Erased. It does not change the list, which copies may share.
func (r *run) addErased(ids ...ident.UserID) {
	for _, id := range ids {
		if !slices.Contains(r.Erased, id) {
			r.Erased = append(slices.Clip(r.Erased), id)
		}
	}
}

// involves reports whether a run has the user's id as a whole value, as a string in JSON, in a text
// that was computed from ids, or as the user in its error.
func (r run) involves(e erasedUser) (found bool) {
	others := r.knownIDs()
	check := func(text string, fromIDs bool) {
		found = found || text == string(e.id) || text == e.alias || quotes(text, e.id) ||
			fromIDs && !others[text] && mayContain(text, e.id)
	}
	r.mapValues(func(c cell) cell {
		check(c.textual(), c.IsID)
		return c
	})
	for _, step := range r.Steps {
		for i, text := range step.Input {
			if kind := step.kind(i); kind != otherInput {
				check(text, kind == idInput)
			}
		}
		if step.Kinds == nil { // an earlier release, which did not mark ids, stored the result
			for _, c := range r.Outputs[step.Name] {
				check(c.textual(), true)
			}
		}
	}
	return found || r.ErrorMarks.Names(r.Error, e.id)
}

// knownIDs returns the ids of a run's owner and of its row's author. They may contain another id,
// as idp:42 contains 42.
func (r *run) knownIDs() map[string]bool {
	ids := map[string]bool{r.Event.Owner.Shown(): true}
	for _, row := range []record{r.Event.New, r.Event.Old} {
		for _, c := range row {
			if c.IsID {
				ids[c.textual()] = true
			}
		}
	}
	for _, step := range r.Steps {
		for i, text := range step.Input {
			if step.kind(i) == userInput {
				ids[text] = true
			}
		}
	}
	return ids
}

// markAuthor marks the author of a group's row as an id, which earlier releases did not do.
func (s *Service) markAuthor(r *run, row record) record {
	f := s.flow(r.Flow)
	if _, ofGroup := r.Event.Owner.Group(); !ofGroup || f == nil {
		return row
	}
	source := cmp.Or(f.version(r.Version), &f.Version).Table
	t, err := s.Catalog.Snapshot().Table(source.Namespace, string(source.Name))
	if err != nil || t.AuthorColumn() < 0 { // without the table, the author is like any other text
		return row
	}
	name := t.Columns[t.AuthorColumn()].Name
	if author := row[name]; author.Text != nil {
		row, author.IsID = maps.Clone(row), true
		row[name] = author
	}
	return row
}

// replaceID puts the alias into the values and inputs that are known to be the user's id.
func (r *run) replaceID(e erasedUser) {
	replace := func(c cell) cell {
		if c.IsID && c.textual() == string(e.id) {
			return cellOf(value.NewID(e.alias))
		}
		return c
	}
	// If the run's group has the same id, only an author is known to be the user.
	ambiguous := r.Event.Owner.Shown() == string(e.id)
	if ambiguous {
		r.Event.New, r.Event.Old = r.Event.New.mapped(replace), r.Event.Old.mapped(replace)
	} else {
		r.mapValues(replace)
	}
	r.mapInputs(func(text string, kind inputKind) string {
		if text == string(e.id) && (kind == userInput || kind == idInput && !ambiguous) {
			return e.alias
		}
		return text
	})
}

// removeTexts removes the texts that may contain an id in r.Erased, unless a step may still use
// them. The ids that are then gone from the run leave the list.
func (r *run) removeTexts() {
	if len(r.Erased) == 0 {
		return
	}
	if r.namesErased(r.Error) {
		r.Error, r.ErrorMarks = phrase.Removed, ""
	}
	r.mapInputs(func(text string, kind inputKind) string {
		if kind != otherInput && kind != userInput && r.namesErased(text) {
			return phrase.Removed
		}
		return text
	})
	if r.State.final() {
		outcome := r.outcome()
		r.mapValues(r.withoutErased)
		if r.State == Completed && r.Parent != "" && !r.parentEnded && len(r.Steps) > 0 {
			r.Outputs[r.Steps[len(r.Steps)-1].Name] = outcome
		}
	}
	r.Erased = slices.DeleteFunc(slices.Clone(r.Erased), func(id ident.UserID) bool {
		left := false
		r.mapValues(func(c cell) cell {
			left = left || mayContain(c.textual(), id)
			return c
		})
		return !left
	})
}

// withoutErased returns a value, or phrase.Removed if it may contain an id in r.Erased.
func (r *run) withoutErased(c cell) cell {
	if len(r.Erased) > 0 && r.namesErased(c.textual()) {
		return textCell(value.Text, phrase.Removed)
	}
	return c
}

func (r *run) namesErased(text string) bool {
	return slices.ContainsFunc(r.Erased, func(id ident.UserID) bool { return mayContain(text, id) })
}

// mayContain reports whether a text has an id as a word, or as a string in JSON.
func mayContain(text string, id ident.UserID) bool {
	return text != phrase.Removed && (quotes(text, id) || id.NamedInJSON([]byte(text)))
}

func quotes(text string, id ident.UserID) bool {
	return strings.Contains(text, string(value.AppendJSONString(nil, string(id))))
}

// textual returns a text, bytes or JSON value, and "" for other kinds, which can't hold an id.
func (c cell) textual() string {
	if kind, text, err := c.decoded(); err == nil && isTextual(kind) {
		return text
	}
	return ""
}

func isTextual(k value.Kind) bool { return k == value.Text || k == value.Bytes || k == value.JSON }
