package importer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// maxRecord bounds one record in bytes; the server takes no larger request.
const maxRecord = 16 << 20

// noSeparator is that of a file with one field in each line.
const noSeparator = 0

// dialect is how a file of separated values is written.
type dialect struct {
	separator byte
	spaced    bool // a space stands behind each separator
}

// lines reads separated values. Unlike encoding/csv it tells an empty field from an empty text
// in quotes, which is how NULL is told from "".
type lines struct {
	dialect
	r    *bufio.Reader
	name string
	line int64 // that was read last, from 1
	// rejectZeros makes a zero byte outside quotes an error.
	rejectZeros bool

	buf   []byte // of the record: its fields, without quotes, one behind another
	ends  []int  // of the fields in buf
	forms []form
	rec   record
}

func (l *lines) next() (*record, error) {
	l.buf, l.ends, l.forms = l.buf[:0], l.ends[:0], l.forms[:0]
	line, err := l.readLine()
	if err != nil {
		return nil, err
	}
	l.rec.line = l.line
	for more := true; more; {
		if line, more, err = l.field(line); err != nil {
			return nil, err
		}
	}
	all := string(l.buf)
	l.rec.cells = l.rec.cells[:0]
	start := 0
	for i, end := range l.ends {
		l.rec.cells = append(l.rec.cells, cell{all[start:end], l.forms[i]})
		start = end
	}
	return &l.rec, nil
}

// field takes the first field off a line, and reports whether another one follows.
func (l *lines) field(line []byte) (rest []byte, more bool, err error) {
	if l.spaced && len(l.ends) > 0 && len(line) > 0 && line[0] == ' ' {
		line = line[1:]
	}
	if trimmed := bytes.TrimLeft(line, " "); len(trimmed) > 0 && trimmed[0] == '"' {
		return l.quoted(trimmed[1:])
	}
	end := -1
	if l.separator != noSeparator {
		end = bytes.IndexByte(line, l.separator)
	}
	if end >= 0 {
		rest, more, line = line[end+1:], true, line[:end]
	} else {
		line = bytes.TrimSuffix(line, []byte{'\r'})
	}
	if l.rejectZeros && bytes.IndexByte(line, 0) >= 0 {
		return nil, false, zerosError(fmt.Sprintf("%s: line %d", l.name, l.line))
	}
	l.buf = append(l.buf, line...)
	if len(line) == 0 {
		l.end(blank)
	} else {
		l.end(typed)
	}
	return rest, more, nil
}

func (l *lines) end(f form) {
	l.ends, l.forms = append(l.ends, len(l.buf)), append(l.forms, f)
}

// quoted reads a field behind its opening quote, which may go on in further lines.
func (l *lines) quoted(line []byte) (rest []byte, more bool, err error) {
	opened := l.line
	for {
		end := bytes.IndexByte(line, '"')
		switch {
		case end < 0:
			l.buf = append(append(l.buf, line...), '\n')
			if len(l.buf) > maxRecord {
				return nil, false, l.unclosed(opened)
			}
			line, err = l.readLine()
			if errors.Is(err, io.EOF) {
				return nil, false, l.unclosed(opened)
			}
			if err != nil {
				return nil, false, err
			}
		case end+1 < len(line) && line[end+1] == '"':
			l.buf = append(l.buf, line[:end+1]...)
			line = line[end+2:]
		default:
			l.buf = append(l.buf, line[:end]...)
			l.end(quoted)
			return l.behindQuote(line[end+1:])
		}
	}
}

func (l *lines) unclosed(line int64) error {
	return fault.New(fault.InvalidParameter,
		`%s: line %d opens a quote that is never closed; write a quote inside quotes as ""`,
		l.name, line)
}

func (l *lines) behindQuote(line []byte) (rest []byte, more bool, err error) {
	line = bytes.TrimLeft(line, " ") // a final CR may be inside the quotes of a later field
	switch {
	case len(line) == 0 || string(line) == "\r":
		return nil, false, nil
	case line[0] == l.separator && l.separator != noSeparator:
		return line[1:], true, nil
	}
	return nil, false, fault.New(fault.InvalidParameter,
		`%s: line %d has text after a closing quote; write a quote inside quotes as ""`,
		l.name, l.line)
}

// readLine returns a line without its end, valid until the next call; io.EOF behind the last.
func (l *lines) readLine() ([]byte, error) {
	line, err := l.r.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		line, err = l.longLine(bytes.Clone(line))
	}
	if err != nil && (!errors.Is(err, io.EOF) || len(line) == 0) {
		if errors.Is(err, io.EOF) || fault.Is(err, fault.ValueOutOfRange) {
			return nil, err
		}
		return nil, readError(l.name, err)
	}
	l.line++
	return bytes.TrimSuffix(line, []byte{'\n'}), nil
}

func (l *lines) longLine(line []byte) ([]byte, error) {
	for {
		more, err := l.r.ReadSlice('\n')
		line = append(line, more...)
		if len(line) > maxRecord {
			return nil, fault.New(fault.ValueOutOfRange, "%s: line %d is longer than %d MiB",
				l.name, l.line+1, maxRecord>>20)
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return line, err
		}
	}
}

// appendCSV writes a record with commas, and quotes where they were or are needed.
func appendCSV(dst []byte, cells []cell) []byte {
	for i, c := range cells {
		if i > 0 {
			dst = append(dst, ',')
		}
		if c.form != quoted && !strings.ContainsAny(c.text, "\",\r\n") {
			dst = append(dst, c.text...)
			continue
		}
		dst = append(dst, '"')
		dst = append(dst, strings.ReplaceAll(c.text, `"`, `""`)...)
		dst = append(dst, '"')
	}
	return append(dst, '\n')
}
