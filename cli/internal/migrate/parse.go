package migrate

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/cli/shell"
)

// step is the unit of progress in a file: one statement, or all from BEGIN to COMMIT or ROLLBACK.
type step struct {
	statements []shell.Statement
	namespace  string // selected by an earlier USE in the file
	checksum   string // of this step and all before it
	// exact also covers trailing white space. A request id is valid only for the same text.
	exact      string
	rolledBack bool

	repeatable bool             // its author lets it run more than once
	inFill     bool             // it is between the comments that mark the fill
	isAdded    bool             // it is not in the text, but locks the tables of a handwritten step
	held       schemadiff.Locks // before it runs
	// The statements below are sent in the same way as a step, but don't count as progress.
	firstPass []*step // run before it, without the lock
	undo      *step   // takes it back
	unlock    *step   // releases the lock that it takes
}

func (s *step) isTransaction() bool { return len(s.statements) > 1 }

func (s *step) line() int { return s.statements[0].Line }

// Statements returns the statements of the files, in order.
func Statements(files []*File) (all []shell.Statement) {
	for _, f := range files {
		for _, s := range f.steps {
			all = append(all, s.statements...)
		}
	}
	return all
}

// checksumOf returns the checksum of the file's first n steps.
func (f *File) checksumOf(n int) string {
	if n == 0 {
		return ""
	}
	return f.steps[n-1].checksum
}

func checksum(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// trimLines removes the white space that editors add or remove when they save a file.
func trimLines(text string) string {
	lines := strings.Split(strings.Trim(text, " \t\n"), "\n")
	for i, line := range lines {
		lines[i] = strings.TrimRight(line, " \t")
	}
	return strings.Join(lines, "\n")
}

func parseFile(number int64, name string, data []byte) (*File, error) {
	text, err := Decode(name, data)
	if err != nil {
		return nil, err
	}
	f := &File{Number: number, Name: name, text: strings.TrimRight(text, " \t\n"),
		checksum: checksum(trimLines(text))}
	if f.steps, f.invalid = parseSteps(name, text); f.invalid == nil {
		f.invalid = f.readComments()
	}
	if f.invalid == nil && f.format != closingFormat {
		f.invalid = f.planLocks()
	}
	return f, nil
}

// Decode returns a file as UTF-8 with LF line ends, so that a checkout on another system has the
// same checksum and writes the same values.
func Decode(name string, data []byte) (string, error) {
	text, ok := string(data), true
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		text, ok = decodeUTF16(data, binary.LittleEndian)
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		text, ok = decodeUTF16(data, binary.BigEndian)
	}
	if !ok {
		return "", invalid("%s is not valid UTF-16; save it as UTF-8", name)
	}
	text = strings.TrimSuffix(strings.TrimLeft(text, "\ufeff"), "\x1a") // copy /a appends Ctrl-Z
	text = lineEnds.Replace(text)
	for i, line := range strings.Split(text, "\n") {
		if strings.Contains(line, "\x00") {
			return "", invalid("line %d of %s has a NUL character; remove it, or if the file is "+
				"UTF-16 or UTF-32, save it as UTF-8", i+1, name)
		}
		if !utf8.ValidString(line) {
			return "", invalid("line %d of %s is not valid UTF-8; save the file as UTF-8", i+1, name)
		}
	}
	return text, nil
}

var lineEnds = strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n")

func decodeUTF16(data []byte, order binary.ByteOrder) (text string, valid bool) {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	runes := utf16.Decode(units)
	return string(runes), len(data)%2 == 0 && slices.Equal(utf16.Encode(runes), units)
}

// gap matches white space and comments.
const gap = `(?:\s|/\*.*?\*/|(?:--|#)[^\n]*(?:\n|$))`

var (
	firstWord    = regexp.MustCompile(`^[A-Za-z_]+`)
	useStatement = regexp.MustCompile(`(?is)^use` + gap + `*?(?:namespace` + gap + `+)?` +
		"(\\w+|\"(?:[^\"]|\"\")+\"|`(?:[^`]|``)+`)" + gap + `*$`)
	// downSection matches the comments with which other tools start the undo part of a file.
	downSection = regexp.MustCompile(
		`(?im)^[ \t]*--[ \t]*(migrate:down|\+goose down|\+migrate down)\b`)
	// downHeading matches a comment that consists of such a heading, as in "-- Down".
	downHeading = regexp.MustCompile(`(?i)^\s*(?:--|#|/\*)\W*(?:migrat(?:e|ion)\W+)?` +
		`(?:downs?|downgrade|undo|rollback|revert|create above / drop below)` +
		`(?:\W+(?:migration|section|script|sql))?\W*$`)
)

func keyword(sql string) string { return strings.ToUpper(firstWord.FindString(sql)) }

// parseSteps splits a file into steps. It finds the mistakes that would otherwise leave part of the
// file unapplied without an error, or apply what was not meant to be.
func parseSteps(name, text string) ([]step, error) {
	if at := downSection.FindStringIndex(text); at != nil {
		return nil, errDownSection(name, 1+strings.Count(text[:at[0]], "\n"))
	}
	var splitter shell.Splitter
	statements := splitter.Feed(text + "\n")
	if !splitter.Empty() {
		last, ok := splitter.Rest()
		if !ok {
			return nil, invalid("%s ends inside a comment; close it with */", name)
		}
		statements = append(statements, last)
	}
	if line := findDownHeading(text, statements); line > 0 {
		return nil, errDownSection(name, line)
	}
	var steps []step
	var next step
	namespace, sum := "", ""
	for _, st := range statements {
		word, open := keyword(st.Text), len(next.statements) > 0
		begins, ends := word == "BEGIN" || word == "START", word == "COMMIT" || word == "ROLLBACK"
		problem := ""
		if !open {
			next = step{namespace: namespace}
		}
		switch {
		case strings.HasPrefix(st.Text, `\`):
			problem = "commands of the shell are not supported in a migration; use SQL"
		case begins && open:
			problem = "a transaction is already open; end it with COMMIT first"
		case ends && !open:
			problem = word + " has no matching BEGIN"
		case word == "ROLLBACK" && !plainRollback.MatchString(st.Text):
			problem = "savepoints and chained transactions are not supported"
		case word == "USE":
			if m := useStatement.FindStringSubmatch(st.Text); m != nil {
				namespace = strings.ToLower(sqltext.Unquote(m[1]))
			} else {
				problem = "expected USE, the name of a namespace and a semicolon"
			}
		}
		if problem != "" {
			return nil, invalid("line %d of %s: %s", st.Line, name, problem)
		}
		sum = checksum(sum + trimLines(st.Text))
		next.statements = append(next.statements, st)
		if ends || !open && !begins {
			next.checksum, next.exact, next.rolledBack = sum, checksum(sum+st.Text), word == "ROLLBACK"
			steps, next = append(steps, next), step{}
		}
	}
	if len(next.statements) > 0 {
		return nil, invalid("line %d of %s: the transaction has no COMMIT; add one before the end "+
			"of the file", next.line(), name)
	}
	return steps, nil
}

func errDownSection(name string, line int) error {
	return invalid("line %d of %s starts a section that undoes the migration; remove it, "+
		"because all statements in a file are applied", line, name)
}

// findDownHeading returns the line of a downHeading between two statements, or 0. Elsewhere it is
// harmless: inside a statement, or above an undo part that is commented out.
func findDownHeading(text string, statements []shell.Statement) int {
	lines := strings.Split(text, "\n")
	for i := 1; i < len(statements); i++ {
		previous, next := statements[i-1], statements[i]
		for n := previous.Line + strings.Count(previous.Text, "\n") + 1; n < next.Line; n++ {
			if downHeading.MatchString(lines[n-1]) && keyword(next.Text) != "ROLLBACK" {
				return n
			}
		}
	}
	return 0
}

var plainRollback = regexp.MustCompile(
	`(?is)^rollback(?:` + gap + `+(?:work|transaction))?` + gap + `*$`)
