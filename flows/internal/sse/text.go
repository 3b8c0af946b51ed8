package sse

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
)

// Errors of ReadText.
var (
	ErrCut        = errors.New("the stream ended before its last event")
	ErrNotAStream = errors.New("the response is not a stream of server-sent events")
	ErrNoText     = errors.New("no event has a value at the path")
)

// envelope has the members by which the common APIs report errors and the end of an answer.
type envelope struct {
	Type    string `json:"type"`
	Error   any    `json:"error"`
	Choices []struct {
		FinishReason string `json:"finish_reason"`
	} `json:"choices"`
	Candidates []struct {
		FinishReason string `json:"finishReason"`
	} `json:"candidates"`
}

// progress is what the events so far say about a stream.
type progress struct {
	events   int
	found    bool   // an event had a value at the path
	needsEnd bool   // the format marks the end of an answer
	finished bool   // that mark has come, though more events may follow
	closed   bool   // the last event has come
	half     string // the escape of a surrogate whose partner may be in the next event
}

var errMalformed = errors.New("an event is not valid JSON, so a part of the text may be missing")

// firstHalf matches the end of a JSON string that may be the first half of a surrogate pair.
var firstHalf = regexp.MustCompile(`\\u[dD][89abAB]\w\w"$`)

// ReadText passes the text at a path of each event to add, and returns nil if the stream was
// complete. With the path $, data that is not JSON counts as text. path must not be Wild.
//
// A stream ends with the data [DONE], with the last event of a known format, or with its input. The
// latter is ErrCut inside an event, and in a known format before a reason for finishing. An error
// event is returned as an error with its data, as are the errors of from and add.
func ReadText(from io.Reader, path jsonpath.Path, add func(piece string) error) error {
	r := newEventReader(from)
	var p progress
	for !p.closed {
		e, err := r.next()
		switch {
		case errors.Is(err, io.EOF):
			return p.atEOF(r.otherText)
		case err != nil:
			return err
		case strings.TrimSpace(e.data) == "[DONE]":
			return p.checkFound()
		}
		piece, err := p.read(e, path)
		if err == nil && piece != "" {
			err = add(piece)
		}
		if err != nil {
			return err
		}
	}
	return p.checkFound()
}

// read notes an event, and returns its text.
func (p *progress) read(e event, path jsonpath.Path) (piece string, err error) {
	var m envelope
	// Members of other types belong to another format, and are skipped.
	_, notJSON := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(e.data), &m))
	kind := cmp.Or(m.Type, e.name)
	switch {
	case e.name == "error" || kind == "error" || kind == "response.failed" ||
		m.Error != nil && m.Error != false && m.Error != "":
		return "", fmt.Errorf("the service reported an error: %s", e.data)
	case e.unfinished && notJSON:
		return "", ErrCut
	case notJSON && !path.IsRoot() && strings.HasPrefix(e.data, "{"):
		return "", errMalformed
	}
	switch p.events++; kind {
	case "message_start", "response.created":
		p.needsEnd = true
	case "message_stop", "response.completed", "response.incomplete":
		p.closed = true
	}
	for _, choice := range m.Choices {
		if choice.FinishReason == "error" {
			return "", fmt.Errorf("the service reported an error: %s", e.data)
		}
		p.needsEnd, p.finished = true, p.finished || choice.FinishReason != ""
	}
	for _, candidate := range m.Candidates {
		p.needsEnd, p.finished = true, p.finished || candidate.FinishReason != ""
	}
	if path.IsRoot() && (notJSON || e.data[0] != '"') {
		p.found = true
		return e.data, nil
	}
	if notJSON {
		return "", nil
	}
	text, ok := path.FindText(e.data)
	if p.found = p.found || ok; !ok || text == "null" {
		return "", nil
	}
	return p.decode(text), nil
}

// decode returns the text of a JSON value. It joins a surrogate pair that is split between events.
func (p *progress) decode(text string) (piece string) {
	if p.half != "" && strings.HasPrefix(text, `"`) {
		text, p.half = `"`+p.half+text[1:], ""
	}
	if json.Unmarshal([]byte(text), &piece) != nil {
		return text // not a string
	}
	if rest, ok := strings.CutSuffix(piece, "\uFFFD"); ok {
		if half := firstHalf.FindString(text); half != "" {
			p.half, piece = strings.TrimSuffix(half, `"`), rest
		}
	}
	return piece
}

func (p *progress) atEOF(otherText bool) error {
	switch {
	case p.events == 0 && otherText:
		return ErrNotAStream
	case p.events == 0 || p.needsEnd && !p.finished:
		return ErrCut
	}
	return p.checkFound()
}

func (p *progress) checkFound() error {
	if p.events > 0 && !p.found {
		return ErrNoText
	}
	return nil
}
