package modelapi

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// Earlier turns may be another model's, or edited by a user. A service that refuses one would
// refuse every later question too, so they are adapted to it.

var (
	usualCallID   = regexp.MustCompile(`^[\w.:-]{1,40}$`)
	ownCallID     = regexp.MustCompile(`^[!-~]+$`) // gateways put signatures into theirs
	mistralCallID = regexp.MustCompile(`^[a-zA-Z0-9]{9}$`)
	mistralModel  = regexp.MustCompile(`(?i)[sx]tral`) // also Devstral, Pixtral and so on

	aboutSchema      = regexp.MustCompile(`(?i)schema|json|response.format|output_config|grammar`)
	aboutBreakpoint  = regexp.MustCompile(`(?i)breakpoint`)
	aboutSummary     = regexp.MustCompile(`(?i)summar|reasoning|thinking|thought`)
	aboutSignature   = regexp.MustCompile(`(?i)signature|encrypted.content`)
	missingReasoning = regexp.MustCompile(`reasoning_content.*(passed back|missing)`)
)

func (m Model) usesMistralIDs() bool { return m.API == OpenAI && mistralModel.MatchString(m.Name) }

func (m Model) validCallID(id string) bool {
	if m.usesMistralIDs() {
		return mistralCallID.MatchString(id)
	}
	return usualCallID.MatchString(id)
}

// callIDs has the ids of the calls in a conversation so far.
type callIDs struct {
	used     map[string]bool
	replaced int
}

// repairCalls replaces the ids and names of calls that the service would refuse.
func (m Model) repairCalls(t *turn, ids *callIDs) {
	format := ownIDPrefix + "%d"
	if m.usesMistralIDs() {
		format = "c%08d"
	}
	t.ToolCalls = slices.Clone(t.ToolCalls)
	for i := range t.ToolCalls {
		call := &t.ToolCalls[i]
		_, own := m.decodeMetadata(call.Metadata)
		valid := m.validCallID(call.ID) || own && ownCallID.MatchString(call.ID)
		for !t.hasState && (ids.used[anthropicID(call.ID)] || !valid) {
			call.ID, valid = fmt.Sprintf(format, ids.replaced), true
			ids.replaced++
		}
		if !t.hasState && !toolName.MatchString(call.Name) {
			call.Name = "unknown"
		}
		ids.used[anthropicID(call.ID)], t.results[i].CallID = true, call.ID
	}
}

// adapt changes what the service may have refused, and reports whether there was anything. Each
// change is made at most once. Services don't bill such refusals.
func (c *conversation) adapt(e *Error) (changed bool) {
	switch {
	case e.Kind != "" || !e.BadInput && e.Status != http.StatusNotFound:
		return false
	case !c.needsReasoning && missingReasoning.MatchString(e.Message):
		c.needsReasoning = true
		return true
	case c.marksQuestions && aboutBreakpoint.MatchString(e.Message):
		c.marksQuestions = false
		return true
	case c.asksForSummary && aboutSummary.MatchString(e.Message) &&
		!aboutSignature.MatchString(e.Message):
		c.asksForSummary = false // the model doesn't reason, or the account is not verified
		return true
	case c.schema != nil && aboutSchema.MatchString(e.Message):
		c.schema = nil // the instruction remains
		return true
	}
	// Anthropic's signatures cover all earlier messages, of which some may have been left out since.
	changed = dropReasoning(c.turns[:c.question()]) ||
		aboutSignature.MatchString(e.Message) && dropReasoning(c.turns)
	c.droppedReasoning = c.droppedReasoning || changed
	return changed
}

// omitsReasoning reports whether adapt has left the conversation without any reasoning.
func (c *conversation) omitsReasoning() bool {
	return c.droppedReasoning && !slices.ContainsFunc(c.turns, turn.hasReasoning)
}

func (t turn) hasReasoning() bool {
	return t.hasState || slices.ContainsFunc(t.blocks, func(b ownBlock) bool {
		return b.Kind == BlockReasoning || b.Google.Signature != "" || b.Own.Signed != nil ||
			b.Own.Item != ""
	})
}

// dropReasoning removes reasoning, signatures and item ids. It reports whether there were any.
func dropReasoning(turns []turn) (changed bool) {
	for i := range turns {
		t := &turns[i]
		if changed = changed || t.hasReasoning(); t.hasState {
			t.hasState, t.blocks = false, Model{}.ownBlocks(t.Message)
		}
		t.blocks = slices.DeleteFunc(t.blocks, func(b ownBlock) bool {
			return b.Kind == BlockReasoning || b.isText() && strings.TrimSpace(b.Text) == ""
		})
		for j := range t.blocks {
			b := &t.blocks[j]
			b.Google.Signature, b.Own.Signed, b.Own.Item = "", nil, ""
		}
	}
	return changed
}
