package flowrun

import (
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
// hidden until the run ends; see Run.Erased.

// ErasedUser is an erased user, and the name that replaces the id.
type ErasedUser struct {
	ID    ident.UserID
	Alias string
}

// IsAlias reports whether an id has the form that replaces an erased or dropped user's.
func IsAlias(id ident.UserID) bool {
	return strings.HasPrefix(string(id), "erased-") || strings.HasPrefix(string(id), "dropped-")
}

// Redaction selects the users that Redact removes, besides those in Run.Erased.
type Redaction struct {
	Users []ErasedUser
	// Alias is for a caller that has only hashes of the ids. It returns the alias of
	// an erased user, and "" for any other text. It is called with many parts of
	// the run's texts, so leave it nil if there are no such users.
	Alias func(ident.UserID) string

	// AuthorColumn is the AUTHOR column of the table of a group's event, if there is
	// one. Releases before 0.4 did not mark its values as ids.
	AuthorColumn string
	// ParentEnded is set if no parent needs the result of this run any more.
	ParentEnded bool
}

// Redact removes erased users from a run or page. The caller deletes, instead,
// the runs that an erased user owns or that ran as that user.
func (r *Run) Redact(how Redaction) {
	users := how.Users
	if how.Alias != nil {
		users = slices.Concat(users, r.findErased(how.Alias))
	}
	for _, e := range users {
		if !r.involves(e) {
			continue
		}
		if r.AskerID() == e.ID { // its tools have returned the user's own data
			r.DropConversations()
		}
		r.Event.New = markID(r.Event.New, how.AuthorColumn)
		r.Event.Old = markID(r.Event.Old, how.AuthorColumn)
		r.replaceID(e)
		r.AddErased(e.ID)
	}
	r.removeTexts(how.ParentEnded)
}

// markID returns a row in which a column is marked as an id.
func markID(row Record, column string) Record {
	if c := row[column]; column != "" && c.Text != nil {
		row, c.IsID = maps.Clone(row), true
		row[column] = c
	}
	return row
}

// AddErased adds users to r.Erased.
func (r *Run) AddErased(ids ...ident.UserID) {
	for _, id := range ids {
		if !slices.Contains(r.Erased, id) {
			r.Erased = append(slices.Clip(r.Erased), id)
		}
	}
}

// involves reports whether a run has the user's id as a whole value, as a string in JSON, in a text
// that was computed from ids, or as the user in its error.
func (r Run) involves(e ErasedUser) (found bool) {
	others := r.knownIDs()
	r.eachText(func(text string, fromIDs bool) {
		found = found || text == string(e.ID) || text == e.Alias || quotes(text, e.ID) ||
			fromIDs && !others[text] && mayContain(text, e.ID)
	})
	return found || r.ErrorMarks.Names(r.Error, e.ID)
}

// eachText calls f with the values and inputs that can hold an id. fromIDs is set
// for a text that is an id, or may have been computed from one.
func (r Run) eachText(f func(text string, fromIDs bool)) {
	r.MapValues(func(c Cell) Cell {
		f(c.Textual(), c.IsID)
		return c
	})
	for _, step := range r.Steps {
		for i, text := range step.Input {
			if kind := step.kind(i); kind != OtherInput {
				f(text, kind == IDInput)
			}
		}
		if step.Kinds == nil { // an earlier release, which did not mark ids, stored the result
			for _, c := range r.Outputs[step.Name] {
				f(c.Textual(), true)
			}
		}
	}
}

// knownIDs returns the ids of a run's owner and of its row's author. They may contain another id,
// as idp:42 contains 42.
func (r *Run) knownIDs() map[string]bool {
	ids := map[string]bool{r.Event.Owner.Shown(): true}
	for _, row := range []Record{r.Event.New, r.Event.Old} {
		for _, c := range row {
			if c.IsID {
				ids[c.Textual()] = true
			}
		}
	}
	for _, step := range r.Steps {
		for i, text := range step.Input {
			if step.kind(i) == UserInput {
				ids[text] = true
			}
		}
	}
	return ids
}

// replaceID puts the alias into the values and inputs that are known to be the user's id.
func (r *Run) replaceID(e ErasedUser) {
	replace := func(c Cell) Cell {
		if c.IsID && c.Textual() == string(e.ID) {
			return CellOf(value.NewID(e.Alias))
		}
		return c
	}
	// If the run's group has the same id, only an author is known to be the user.
	ambiguous := r.Event.Owner.Shown() == string(e.ID)
	if ambiguous {
		r.Event.New, r.Event.Old = r.Event.New.Mapped(replace), r.Event.Old.Mapped(replace)
	} else {
		r.MapValues(replace)
	}
	r.MapInputs(func(text string, kind InputKind) string {
		if text == string(e.ID) && (kind == UserInput || kind == IDInput && !ambiguous) {
			return e.Alias
		}
		return text
	})
}

// removeTexts removes the texts that may contain an id in r.Erased, unless a step may still use
// them. The ids that are then gone from the run leave the list.
func (r *Run) removeTexts(parentEnded bool) {
	if len(r.Erased) == 0 {
		return
	}
	if r.namesErased(r.Error) {
		r.Error, r.ErrorMarks = phrase.Removed, ""
	}
	r.MapInputs(func(text string, kind InputKind) string {
		if kind != OtherInput && kind != UserInput && r.namesErased(text) {
			return phrase.Removed
		}
		return text
	})
	if r.State.Final() {
		outcome := r.Outcome()
		r.MapValues(r.WithoutErased)
		if r.State == Completed && r.Parent != "" && !parentEnded && len(r.Steps) > 0 {
			r.SetOutput(r.Steps[len(r.Steps)-1].Name, outcome)
		}
	}
	r.Erased = slices.DeleteFunc(slices.Clone(r.Erased), func(id ident.UserID) bool {
		left := false
		r.MapValues(func(c Cell) Cell {
			left = left || mayContain(c.Textual(), id)
			return c
		})
		return !left
	})
}

// WithoutErased returns a value, or phrase.Removed if it may contain an id in r.Erased.
func (r *Run) WithoutErased(c Cell) Cell {
	if len(r.Erased) > 0 && r.namesErased(c.Textual()) {
		return TextCell(value.Text, phrase.Removed)
	}
	return c
}

func (r *Run) namesErased(text string) bool {
	return slices.ContainsFunc(r.Erased, func(id ident.UserID) bool { return mayContain(text, id) })
}

// mayContain reports whether a text has an id as a word, or as a string in JSON.
func mayContain(text string, id ident.UserID) bool {
	return text != phrase.Removed && (quotes(text, id) || id.NamedInJSON([]byte(text)))
}

func quotes(text string, id ident.UserID) bool {
	return strings.Contains(text, string(value.AppendJSONString(nil, string(id))))
}
