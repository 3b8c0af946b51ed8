package modelapi

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
)

const (
	// maxAnswerBytes bounds the blocks of an answer together.
	maxAnswerBytes = 8 << 20
	itemOverhead   = 64 // bytes that each tool call, block or part counts, besides its text

	// ownIDPrefix begins the id of a tool call to which the service gave none.
	ownIDPrefix = "call_local_"
)

var errLongAnswer = fmt.Errorf("the answer is larger than the limit of %d bytes; set max_tokens",
	maxAnswerBytes)

// finishReasons has the reasons of all APIs. Any other is FinishOther.
var finishReasons = map[string]FinishReason{
	"stop": FinishStop, "end_turn": FinishStop, "stop_sequence": FinishStop, "STOP": FinishStop,
	"completed": FinishStop,

	"length": FinishLength, "max_tokens": FinishLength, "max_output_tokens": FinishLength,
	"model_context_window_exceeded": FinishLength, "MAX_TOKENS": FinishLength,
	"CONTINUATION": FinishLength, "model_length": FinishLength,

	"tool_calls": FinishToolCalls, "tool_use": FinishToolCalls,

	"refusal": FinishRefusal,

	"content_filter": FinishFiltered, "SAFETY": FinishFiltered, "RECITATION": FinishFiltered,
	"BLOCKLIST": FinishFiltered, "PROHIBITED_CONTENT": FinishFiltered, "SPII": FinishFiltered,
	"IMAGE_SAFETY": FinishFiltered, "IMAGE_PROHIBITED_CONTENT": FinishFiltered,
	"IMAGE_RECITATION": FinishFiltered, "ESCALATION": FinishFiltered, "MODEL_ARMOR": FinishFiltered,
	"sensitive": FinishFiltered,

	"MALFORMED_FUNCTION_CALL": finishInvalid, "UNEXPECTED_TOOL_CALL": finishInvalid,
	"schema_enforcement_failed": finishInvalid, "MALFORMED_RESPONSE": finishInvalid,

	// The first two are DeepSeek's, then vLLM's and Z.ai's. The last two are statuses of a response.
	"insufficient_system_resource": finishInterrupted, "aborted": finishInterrupted,
	"abort": finishInterrupted, "network_error": finishInterrupted,
	"failed": finishInterrupted, "cancelled": finishInterrupted,

	"reasoning_deadline_exceeded": finishFailed, "MISSING_THOUGHT_SIGNATURE": finishFailed,
	"PUP_LIMITED_DISABLED": finishFailed,
}

// decoder assembles an answer from events. Its methods for each API are in that API's file.
//
// It keeps at most limit bytes. ReadText needs only the current event's text and the progress, so
// it uses the limit 0 and ignores err.
type decoder struct {
	limit int
	err   error // the first reason why the answer is incomplete

	newText, newReasoning strings.Builder // of the current event

	needsEnd bool // the format marks the end of an answer
	finished bool // that mark has come, though more events may follow
	closed   bool // the last event has come

	reason                                string // as the service names it
	hasText, calledTool, refused, blocked bool
	usage                                 Usage

	text, reasoning strings.Builder
	textPieces      stringJoiner
	think           thinkBlock
	calls           []*partialCall
	blocks          []*partialBlock
	current         *partialBlock // the latest block, even if there is no space for it
	lastText        *partialBlock // the latest one with a piece of the answer

	openAI    openAIProgress
	responses responsesProgress
	anthropic anthropicProgress
}

// partialCall is a tool call whose arguments may still be arriving.
type partialCall struct {
	id, name  string
	arguments strings.Builder
	pieces    stringJoiner
	extra     json.RawMessage
	hasDeltas bool
}

func (d *decoder) decode(e event) {
	d.newText.Reset()
	d.newReasoning.Reset()
	if e.api != "" {
		protocols[e.api].decode(d, e)
	}
}

// parse reads an event. After an error it still fills in the members that have the right types.
func (d *decoder) parse(data string, into any) {
	if err := json.Unmarshal([]byte(data), into); err != nil {
		d.fail(fmt.Errorf("an event doesn't have the format of the model's api: %w", err))
	}
}

func (d *decoder) fail(err error) { d.err = cmp.Or(d.err, err) }

// reserve reports whether n more bytes may be kept.
func (d *decoder) reserve(n int) bool {
	if n > d.limit {
		d.fail(errLongAnswer)
		return false
	}
	d.limit -= n
	return true
}

func (d *decoder) keep(b *strings.Builder, text string) {
	if d.reserve(len(text)) {
		b.WriteString(text)
	}
}

// addToAnswer appends a text whose bytes are already reserved.
func (d *decoder) addToAnswer(text string) {
	d.newText.WriteString(text)
	d.text.WriteString(text)
}

func (d *decoder) decodeText(value json.RawMessage) string {
	if len(value) == 0 || string(value) == "null" {
		return ""
	}
	if value[0] != '"' {
		d.fail(fmt.Errorf("an event has a text that is not a string: %s", value))
	}
	d.hasText = true
	return d.textPieces.decode(string(value))
}

func (d *decoder) addReasoning(text string) {
	d.newReasoning.WriteString(text)
	d.keep(&d.reasoning, text)
}

func (d *decoder) addCall(id, name, arguments string) *partialCall {
	c := &partialCall{id: id, name: name}
	d.calledTool = true
	if d.reserve(itemOverhead + len(id) + len(name)) {
		d.calls = append(d.calls, c)
	}
	d.keep(&c.arguments, arguments)
	return c
}

func (d *decoder) finishReason() FinishReason {
	switch reason := cmp.Or(finishReasons[d.reason], FinishOther); {
	case d.blocked:
		return FinishFiltered
	case reason == FinishStop && d.calledTool:
		return FinishToolCalls
	case reason == FinishStop && d.refused:
		return FinishRefusal
	default:
		return reason
	}
}

// interruption returns an error if the service has reported that it broke the answer off.
func (d *decoder) interruption() error {
	if finish := d.finishReason(); finish != finishInterrupted && finish != finishFailed {
		return nil
	}
	return fmt.Errorf("the service interrupted the answer, with the reason %s", d.reason)
}

// mayBeComplete reports whether the arguments so far end like an object.
func (c *partialCall) mayBeComplete() bool {
	return strings.HasSuffix(strings.TrimSpace(c.arguments.String()), "}")
}

// complete returns the call with an id that is not among the used ones, and adds that to them.
func (c *partialCall) complete(usedIDs map[string]bool) ToolCall {
	call := ToolCall{ID: c.id, Name: c.name, Arguments: strings.TrimSpace(c.arguments.String())}
	if c.id == "" || usedIDs[c.id] {
		call.ID = ownIDPrefix + rand.Text()[:16]
	}
	if call.Arguments == "" || call.Arguments == "null" {
		call.Arguments = "{}"
	}
	usedIDs[c.id] = true
	return call
}

// firstHalf matches the end of a JSON string that may be the first half of a surrogate pair.
var firstHalf = regexp.MustCompile(`\\u[dD][89abAB]\w\w"$`)

// stringJoiner decodes the pieces of a text. It joins a surrogate pair that is split between two.
type stringJoiner struct {
	half string // the escape of a surrogate whose partner may be in the next piece
}

// decode returns the text of a JSON string, nothing for null, and any other value as it is.
func (j *stringJoiner) decode(value string) (piece string) {
	if j.half != "" && strings.HasPrefix(value, `"`) {
		value, j.half = `"`+j.half+value[1:], ""
	}
	if json.Unmarshal([]byte(value), &piece) != nil {
		return value
	}
	if rest, ok := strings.CutSuffix(piece, "\uFFFD"); ok {
		if half := firstHalf.FindString(value); half != "" {
			j.half, piece = strings.TrimSuffix(half, `"`), rest
		}
	}
	return piece
}
