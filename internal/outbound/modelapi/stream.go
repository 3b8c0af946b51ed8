package modelapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"strings"
)

// Errors of a stream.
var (
	ErrCut        = errors.New("the stream ended before its last event")
	ErrNotAStream = errors.New("the response is not a stream of server-sent events")
	errMalformed  = errors.New("an event is not valid JSON, so a part of the text may be missing")
)

// errorEvent is the data of an event that reports an error.
type errorEvent string

func (e errorEvent) Error() string { return "the service reported an error: " + string(e) }

// envelope has the members by which the APIs are recognized and report errors.
type envelope struct {
	Type    string `json:"type"`
	Error   any    `json:"error"`
	Choices []struct {
		FinishReason string `json:"finish_reason"`
	} `json:"choices"`
	Candidates     []struct{} `json:"candidates"`
	PromptFeedback *struct{}  `json:"promptFeedback"`
}

func (m *envelope) reportsError(e *event) bool {
	for _, choice := range m.Choices {
		if choice.FinishReason == "error" {
			return true
		}
	}
	return e.name == "error" || e.kind == "error" || e.kind == "response.failed" ||
		m.Error != nil && m.Error != false && m.Error != ""
}

// recognize returns the API whose format an event has, or "".
func (m *envelope) recognize(e *event) API {
	switch {
	case e.bareLine:
		return Ollama
	case anthropicEvents[e.kind]:
		return Anthropic
	case strings.HasPrefix(e.kind, "response."):
		return OpenAIResponses
	case len(m.Choices) > 0:
		return OpenAI
	case len(m.Candidates) > 0 || m.PromptFeedback != nil:
		return Gemini
	}
	return ""
}

// stream reads the events of a response, and passes each to the decoder of its format.
//
// It ends with the data [DONE], with the last event of a format, or with its input. The latter is
// ErrCut inside an event, and in a format that has not given a reason for finishing.
type stream struct {
	decoder
	reader *eventReader
	api    API // if empty, each event's format is recognized
	events int
}

// next returns the next event, or io.EOF if the stream was complete.
func (s *stream) next() (event, error) {
	if s.closed {
		return event{}, io.EOF
	}
	e, err := s.reader.next()
	switch {
	case errors.Is(err, io.EOF):
		return e, s.atEOF()
	case err != nil:
		return e, err
	case strings.TrimSpace(e.data) == "[DONE]":
		return e, io.EOF
	}
	var m envelope
	// Members of other types belong to another format, and are skipped.
	_, e.notJSON = errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(e.data), &m))
	e.kind = cmp.Or(m.Type, e.name)
	e.api = cmp.Or(s.api, m.recognize(&e))
	switch {
	case m.reportsError(&e):
		return e, errorEvent(e.data)
	case e.notJSON && (e.unfinished || e.bareLine):
		return e, ErrCut
	}
	s.events++
	s.decode(e)
	return e, nil
}

func (s *stream) atEOF() error {
	other := s.reader.otherText
	cut := s.needsEnd && !s.finished
	var m envelope
	switch {
	case cut && json.Unmarshal(other, &m) == nil && m.reportsError(&event{}):
		return errorEvent(other) // Gemini sends an error as plain JSON, even after events
	case s.events == 0 && len(other) > 0:
		return ErrNotAStream
	case s.events == 0 || cut:
		return ErrCut
	}
	return io.EOF
}

// damaged reports whether an event was meant to be JSON, unlike a plain "ping".
func (e event) damaged() bool { return e.notJSON && strings.HasPrefix(e.data, "{") }
