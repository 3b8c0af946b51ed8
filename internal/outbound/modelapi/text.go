package modelapi

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Errors of ReadText.
var (
	ErrNoText   = errors.New("no event has a value at the path")
	ErrNoAnswer = errors.New("the model wrote no answer")
)

// Path selects one value in a JSON text.
type Path interface {
	IsRoot() bool
	FindText(json string) (value string, ok bool)
}

// answerSamples has an event of each API with the value "a" in the place of the answer's text.
var answerSamples = map[API]string{
	OpenAI:          `{"choices":[{"delta":{"content":"a"}}]}`,
	OpenAIResponses: `{"delta":"a"}`,
	Anthropic:       `{"delta":{"text":"a"}}`,
	Gemini:          `{"candidates":[{"content":{"parts":[{"text":"a"}]}}]}`,
	Ollama:          `{"message":{"content":"a"}}`,
}

// ReadText passes the text at a path of each event to add, and returns nil if the stream was
// complete. It reads the streams of any service. With the path $, data that is not JSON counts as
// text. An error event is returned as an error with its data, as are the errors of from and add.
//
// The usual path to the answer of an API stands for that answer: it selects all of Gemini's parts,
// and neither reasoning nor the arguments of tools.
func ReadText(from io.Reader, path Path, add func(piece string) error) error {
	t := textSelector{stream: stream{reader: newEventReader(from)}, path: path}
	for api, sample := range answerSamples {
		if value, _ := path.FindText(sample); value == `"a"` {
			t.answerOf = api
		}
	}
	for {
		e, err := t.next()
		switch {
		case errors.Is(err, io.EOF):
			return cmp.Or(t.interruption(), t.checkFound())
		case err != nil:
			return err
		case e.damaged() && !path.IsRoot():
			return errMalformed
		}
		if piece := t.textOf(e); piece != "" {
			if err := add(piece); err != nil {
				return err
			}
		}
	}
}

// textSelector applies a path to the events of a stream.
type textSelector struct {
	stream
	path     Path
	answerOf API  // whose answer the path selects, if any
	matched  bool // an event had the format of that API
	found    bool // an event had a value at the path
	pieces   stringJoiner
}

func (t *textSelector) textOf(e event) string {
	isAnswer := e.api != "" && e.api == t.answerOf
	t.matched = t.matched || isAnswer
	switch {
	case t.path.IsRoot() && (e.notJSON || e.data[0] != '"'):
		t.found = true
		return e.data
	case e.notJSON, isAnswer && e.api == OpenAIResponses && isAsideEvent(e.kind):
		return ""
	case isAnswer && e.api == Gemini:
		t.found = t.found || t.hasText
		return t.newText.String()
	}
	value, ok := t.path.FindText(e.data)
	t.found = t.found || ok
	parts, isList := textParts([]byte(value))
	if !isList || !isAnswer || e.api != OpenAI {
		return t.pieces.decode(value)
	}
	var text strings.Builder
	for _, part := range parts {
		text.WriteString(t.pieces.decode(string(part)))
	}
	return text.String()
}

func (t *textSelector) checkFound() error {
	switch {
	case t.events == 0 || t.found || t.matched && t.finishReason() == FinishToolCalls:
		return nil
	case t.matched && t.reason != "" && !t.hasText:
		return fmt.Errorf("%w, and finished with the reason %.60s", ErrNoAnswer, t.reason)
	}
	return ErrNoText
}
