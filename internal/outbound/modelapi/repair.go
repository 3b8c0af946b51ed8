package modelapi

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
)

// Earlier turns may be another model's, or edited by a user. A service that refuses one would
// refuse every later question too, so they are adapted to it.

var (
	usualCallID   = regexp.MustCompile(`^[\w.:-]{1,40}$`)
	mistralCallID = regexp.MustCompile(`^[a-zA-Z0-9]{9}$`)
	mistralModel  = regexp.MustCompile(`(?i)[sx]tral`) // also Devstral, Pixtral and so on

	aboutSchema      = regexp.MustCompile(`(?i)schema|json|response.format|output_config|grammar`)
	aboutSignature   = regexp.MustCompile(`(?i)signature|encrypted.content`)
	missingReasoning = regexp.MustCompile(`reasoning_content.*(passed back|missing)`)
)

// repairCalls replaces the ids and names of calls that the service would refuse.
func (m Model) repairCalls(turns []turn) {
	valid, format := usualCallID, ownIDPrefix+"%d"
	if m.API == OpenAI && mistralModel.MatchString(m.Name) {
		valid, format = mistralCallID, "c%08d"
	}
	used, serial := make(map[string]bool), 0
	for i := range slices.Backward(turns) { // the latest may have a state, whose ids can't change
		t := &turns[i]
		t.ToolCalls = slices.Clone(t.ToolCalls)
		for j := range t.ToolCalls {
			call := &t.ToolCalls[j]
			for t.state == nil && (used[anthropicID(call.ID)] || !valid.MatchString(call.ID)) {
				call.ID, serial = fmt.Sprintf(format, serial), serial+1
			}
			if t.state == nil && !toolName.MatchString(call.Name) {
				call.Name = "unknown"
			}
			used[anthropicID(call.ID)], t.results[j].CallID = true, call.ID
		}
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
	case c.schema != nil && aboutSchema.MatchString(e.Message):
		c.schema = nil // the instruction remains
		return true
	}
	for i := range c.turns {
		t := &c.turns[i]
		changed = changed || t.thoughts != nil || t.signature != ""
		t.thoughts, t.signature = nil, ""
	}
	if changed || !aboutSignature.MatchString(e.Message) {
		return changed
	}
	// Anthropic's signatures cover all earlier messages, of which some may have been left out since.
	for i := range c.turns {
		changed, c.turns[i].state = changed || c.turns[i].state != nil, nil
	}
	return changed
}
