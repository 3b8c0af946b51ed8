package main

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/dump"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// openScript opens a file of statements.
func openScript(name string) (*os.File, error) {
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return nil, fmt.Errorf("%s is a directory, but -f needs a file", name)
	}
	return os.Open(name)
}

// scriptLines returns the lines of a script. A dump that was cut short is an error at once if it is
// in a regular file, and at its end if it comes through a pipe.
func scriptLines(name string, file *os.File) (shell.Lines, error) {
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		start, err := file.Seek(0, io.SeekCurrent)
		if err != nil {
			return nil, err
		}
		ahead := &dumpLines{Lines: shell.NewText(io.NewSectionReader(file, start, info.Size()), nil),
			name: name, outcome: "nothing was loaded"}
		for err == nil {
			_, err = ahead.ReadLine("")
		}
		if ahead.inDump { // the shell reports the errors of other scripts, where they occur
			return nil, err
		}
	}
	return &dumpLines{Lines: shell.NewText(file, nil), name: name,
		outcome: "a part of it was loaded, so drop its namespace"}, nil
}

// dumpLines fails unless each dump's header is followed by a trailer. People may add statements
// before and after a dump, or concatenate several.
type dumpLines struct {
	shell.Lines
	name, outcome string // for the error
	inDump        bool
	started       bool
	partialHeader bool // the only line so far is the beginning of a header
}

func (d *dumpLines) ReadLine(prompt string) (string, error) {
	line, err := d.Lines.ReadLine(prompt)
	text := strings.TrimSpace(line)
	d.inDump = d.inDump || d.partialHeader && err == io.EOF
	d.partialHeader = !d.started && len(text) > len("--") && strings.HasPrefix(dump.Header, text)
	d.started = true
	switch {
	case d.inDump && (err == io.EOF || strings.HasSuffix(text, dump.Header)):
		return "", fault.New(fault.InvalidParameter, "the dump in %s was cut short, as it does not end "+
			"with %q; %s. Copy or dump it again", d.name, dump.Trailer, d.outcome)
	case d.inDump && err != nil:
		return "", fault.New(fault.InvalidParameter, "the dump in %s is cut short or damaged (%s); %s",
			d.name, fault.From(err).Message, d.outcome)
	case text == dump.Header, text == dump.Trailer:
		d.inDump = text == dump.Header
	}
	return line, err
}
