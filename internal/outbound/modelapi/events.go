package modelapi

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxEvent bounds the bytes of one event. The last event of some APIs repeats the whole text.
const maxEvent = 4 << 20

var errTooLarge = fmt.Errorf("an event is larger than the limit of %d bytes", maxEvent)

type event struct {
	name, data string
	// unfinished is set if the input ended before the empty line that ends an event.
	unfinished bool
	bareLine   bool // the event is a line of Ollama's format
	notJSON    bool // set by stream, like the rest
	kind       string
	api        API // the format that the event has, if any
}

// eventReader splits its input into server-sent events, as in section 9.2.6 of the HTML standard,
// or into lines if the first one is JSON from Ollama.
type eventReader struct {
	lines     *bufio.Scanner
	started   bool
	afterCR   bool // the previous line ended with CR, so an LF may follow
	bareLines bool
	// otherText is the beginning of the lines that were neither fields nor comments.
	otherText []byte
	onComment func() error // may be nil
}

func newEventReader(from io.Reader) *eventReader {
	r := &eventReader{lines: bufio.NewScanner(from)}
	r.lines.Buffer(nil, maxEvent)
	r.lines.Split(r.splitLine)
	return r
}

// splitLine ends a line at CR, LF or both, without waiting for the byte after a CR.
func (r *eventReader) splitLine(data []byte, atEOF bool) (advance int, line []byte, err error) {
	start := 0
	if r.afterCR && len(data) > 0 && data[0] == '\n' {
		start = 1
	}
	if i := bytes.IndexAny(data[start:], "\r\n"); i >= 0 {
		r.afterCR = data[start+i] == '\r'
		return start + i + 1, data[start : start+i], nil
	}
	if atEOF && len(data) > start {
		return len(data), data[start:], nil
	}
	return 0, nil, nil
}

// next returns the next event that has data or a name, or io.EOF.
func (r *eventReader) next() (e event, err error) {
	var data []byte
	finish := func() event {
		e.data = strings.ToValidUTF8(strings.TrimSuffix(string(data), "\n"), "\uFFFD")
		return e
	}
	for r.lines.Scan() {
		line := r.lines.Bytes()
		if !r.started {
			line, r.started = bytes.TrimPrefix(line, []byte("\uFEFF")), true
			r.bareLines = isOllamaLine(line)
		}
		if r.bareLines && len(line) > 0 {
			data, e.bareLine = line, true
			return finish(), nil
		}
		if len(line) == 0 && (data != nil || e.name != "") {
			return finish(), nil
		}
		field, text, _ := bytes.Cut(line, []byte(":"))
		text = bytes.TrimPrefix(text, []byte(" "))
		switch string(field) {
		case "error": // not in the standard, but some model servers send it
			e.name = "error"
			fallthrough
		case "data":
			if data = append(append(data, text...), '\n'); len(data) > maxEvent {
				return e, errTooLarge
			}
		case "event":
			e.name = string(text)
		case "":
			if len(line) > 0 && r.onComment != nil {
				if err := r.onComment(); err != nil {
					return e, err
				}
			}
		case "id", "retry":
		default:
			r.otherText = append(r.otherText, line[:min(len(line), maxErrorBytes-len(r.otherText))]...)
		}
	}
	switch err := r.lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return e, errTooLarge
	case err != nil:
		return e, err
	case data == nil && e.name == "":
		return e, io.EOF
	}
	e.unfinished = true
	return finish(), nil
}

func isOllamaLine(line []byte) bool {
	var v struct {
		Model string `json:"model"`
		Done  *bool  `json:"done"`
	}
	return json.Unmarshal(line, &v) == nil && v.Model != "" && v.Done != nil
}
