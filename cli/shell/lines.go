package shell

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// ErrInterrupt is what ReadLine returns for a Ctrl-C at the prompt.
var ErrInterrupt = errors.New("shell: interrupted")

// Lines is where a Shell reads from: a line editor, or plain text.
type Lines interface {
	// ReadLine returns the next line without its end. It blocks; at the end of
	// the input it returns io.EOF. With ErrInterrupt comes what was typed.
	ReadLine(prompt string) (string, error)
	// Remember adds a line to the history.
	Remember(line string)
	// History returns the remembered lines, oldest first; ClearHistory forgets
	// them.
	History() []string
	ClearHistory() error
}

// maxLine bounds a line of plain text, in bytes.
const maxLine = 64 << 20

// Text reads lines from a reader. It keeps no history.
type Text struct {
	in     *bufio.Scanner
	line   int
	end    byte      // of lines: CR or LF; 0 before the first
	prompt io.Writer // nil shows none
}

// NewText returns Lines of r. A prompt that is not nil is where prompts are
// written, for terminals that can't edit lines.
func NewText(r io.Reader, prompt io.Writer) *Text {
	t := &Text{in: bufio.NewScanner(r), prompt: prompt}
	t.in.Buffer(nil, maxLine)
	t.in.Split(t.split)
	return t
}

// split is bufio.ScanLines, but that lines end with CR alone where the first one
// does: all of such a text would be the comment that it begins with.
func (t *Text) split(data []byte, atEOF bool) (advance int, token []byte, err error) {
	if t.end == 0 {
		at := firstLineEnd(data)
		switch {
		case at < 0 || at == len(data)-1 && data[at] == '\r':
			if !atEOF {
				return 0, nil, nil
			}
		case data[at] == '\r' && data[at+1] != '\n':
			t.end = '\r'
		default:
			t.end = '\n'
		}
	}
	if at := bytes.IndexByte(data, '\r'); t.end == '\r' && at >= 0 {
		return at + 1, data[:at], nil
	}
	return bufio.ScanLines(data, atEOF)
}

// firstLineEnd returns the index of the first LF, or of an earlier CR that is not part of a string.
// It returns -1 if there is neither.
func firstLineEnd(data []byte) int {
	var quote byte
	var escaped, comment bool
	for i, c := range data {
		switch {
		case c == '\n', c == '\r' && quote == 0:
			return i
		case escaped, comment:
			escaped = false
		case quote != 0:
			if escaped = c == '\\'; c == quote {
				quote = 0
			}
		case c == '\'', c == '"':
			quote = c
		case c == '#', c == '-' && i > 0 && data[i-1] == '-', c == '*' && i > 0 && data[i-1] == '/':
			comment = true
		}
	}
	return -1
}

// ReadLine implements Lines. Text that is not UTF-8 is an error; a byte-order
// mark before it is skipped.
func (t *Text) ReadLine(prompt string) (string, error) {
	if t.prompt != nil {
		fmt.Fprint(t.prompt, prompt)
	}
	if !t.in.Scan() {
		if err := t.in.Err(); err != nil {
			return "", fault.Wrap(fault.InvalidParameter, err, "cannot read the input")
		}
		return "", io.EOF
	}
	t.line++
	if t.line > 1 {
		return plainText(t.in.Bytes(), fmt.Sprintf("line %d of the input", t.line))
	}
	return PlainText(t.in.Bytes(), "the input")
}

// PlainText returns what a file holds that people write, without a byte-order
// mark. Text that is not UTF-8 is an error that begins with what.
func PlainText(data []byte, what string) (string, error) {
	utf16 := bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff"))
	if utf16 || bytes.IndexByte(data, 0) >= 0 { // a letter of UTF-16 has a zero byte
		return "", fault.New(fault.InvalidParameter, "%s is UTF-16; save it as UTF-8", what)
	}
	return plainText(bytes.TrimPrefix(data, []byte("\ufeff")), what)
}

func plainText(data []byte, what string) (string, error) {
	if !utf8.Valid(data) {
		return "", fault.New(fault.InvalidParameter, "%s is not valid UTF-8; save it as UTF-8", what)
	}
	return string(data), nil
}

// Remember implements Lines.
func (t *Text) Remember(string) {}

// History implements Lines.
func (t *Text) History() []string { return nil }

// ClearHistory implements Lines.
func (t *Text) ClearHistory() error { return nil }
