package shell

import (
	"bytes"
	"regexp"
	"strings"
)

// Statement is one statement of a text, without its semicolon.
type Statement struct {
	Text string // from its first token on
	Line int    // of the input, from 1, on which it begins

	expanded bool // it ended with \G
}

// Splitter cuts SQL into statements at the semicolons that end them: not those
// in strings, quoted names and comments. Text is fed in pieces that end at line
// ends; each byte is looked at once. The zero value is ready for use.
type Splitter struct {
	buf   []byte
	at    int  // what is before was looked at
	state byte // the quote, '-' or '*' of what is open; 0 in plain text
	token bool // a token was seen since the last semicolon
	first int  // where it begins
	depth int  // parentheses that are open
	body  bool // the statement is known to have a body of steps
	line  int  // lines before buf

	endsAtG bool // \G also ends a statement, as in MySQL's shell
}

// Feed takes more text and returns the statements that it completes.
func (s *Splitter) Feed(text string) []Statement {
	s.buf = append(s.buf, text...)
	var done []Statement
	for s.at < len(s.buf) {
		c := s.buf[s.at]
		atG := c == '\\' && s.endsAtG && bytes.HasPrefix(s.buf[s.at:], []byte(`\G`))
		if s.state == 0 && (c == ';' || atG) && !s.inBody() {
			if st, ok := s.cut(s.at); ok {
				st.expanded = atG
				done = append(done, st)
			}
			if atG {
				s.at++
			}
			s.drop(s.at + 1)
			continue
		}
		s.at += s.step(c)
	}
	if s.Empty() {
		s.drop(len(s.buf)) // comments and blank lines between statements
	}
	return done
}

// step looks at one character and returns the bytes to go on.
func (s *Splitter) step(c byte) int {
	next := byte(0)
	if s.at+1 < len(s.buf) {
		next = s.buf[s.at+1]
	}
	switch s.state {
	case '-':
		if c == '\n' {
			s.state = 0
		}
	case '*':
		if c == '*' && next == '/' {
			s.state = 0
			return 2
		}
	case '\'', '"', '`':
		switch {
		case c == '\\' && s.state == '\'' && s.at+1 < len(s.buf):
			return 2
		case c == s.state && next == s.state:
			return 2
		case c == s.state:
			s.state = 0
		}
	default:
		return s.plain(c, next)
	}
	return 1
}

func (s *Splitter) plain(c, next byte) int {
	switch {
	case c == '-' && next == '-' && s.comment(), c == '#':
		s.state = '-'
	case c == '/' && next == '*':
		s.state = '*'
		return 2
	case c == '\'' || c == '"' || c == '`':
		s.state = c
		s.begin()
	case c > ' ':
		s.begin()
		switch c {
		case '(':
			s.depth++
		case ')':
			s.depth--
		}
	}
	return 1
}

// inBody reports whether a semicolon separates the steps of a flow or procedure. In any other
// statement it ends the statement, so that a forgotten parenthesis doesn't swallow the next ones.
func (s *Splitter) inBody() bool {
	if s.depth > 0 && !s.body {
		s.body = createWithBody.MatchString(fold(string(s.buf[s.first:s.at])))
	}
	return s.depth > 0 && s.body
}

// createWithBody matches text without comments, which may have been the only thing between words.
var createWithBody = regexp.MustCompile(`(?i)^create\s*(or\s*replace\s*)?(flow|procedure)`)

// comment reports whether the -- that comes next begins a comment, by the server's rule:
// behind a value it is two signs, as in 1--1 and n --1.
func (s *Splitter) comment() bool {
	if s.at+2 >= len(s.buf) || s.buf[s.at+2] <= ' ' {
		return true
	}
	before := bytes.TrimRight(s.buf[:s.at], " \t")
	if len(before) == 0 {
		return true
	}
	switch last := before[len(before)-1]; {
	case last|0x20 >= 'a' && last|0x20 <= 'z', last >= '0' && last <= '9',
		strings.IndexByte("_)'`\"?", last) >= 0:
		next := s.buf[s.at+2]
		return len(before) != s.at && (next < '0' || next > '9')
	}
	return true
}

func (s *Splitter) begin() {
	if !s.token {
		s.token, s.first = true, s.at
	}
}

func (s *Splitter) cut(end int) (Statement, bool) {
	if !s.token {
		return Statement{}, false
	}
	before, text := string(s.buf[:s.first]), string(s.buf[s.first:end])
	return Statement{Text: strings.TrimRight(text, " \t\r\n"),
		Line: s.line + 1 + strings.Count(before, "\n")}, true
}

func (s *Splitter) drop(n int) {
	s.line += strings.Count(string(s.buf[:n]), "\n")
	s.buf = s.buf[n:]
	if len(s.buf) == 0 {
		s.buf = nil
	}
	s.at, s.token, s.depth, s.body = 0, false, 0, false
}

// Empty reports whether the next text begins a new statement.
func (s *Splitter) Empty() bool { return !s.token && s.state == 0 }

// Rest ends the text: it returns what stands behind the last semicolon, if
// that is a statement.
func (s *Splitter) Rest() (Statement, bool) {
	st, ok := s.cut(len(s.buf))
	s.Reset()
	return st, ok
}

// Reset forgets what was fed and not returned.
func (s *Splitter) Reset() {
	s.drop(len(s.buf))
	s.state = 0
}

// fold returns a statement in one line, without comments, for the history.
// Line ends in strings become \n.
func fold(text string) string {
	var out strings.Builder
	s := Splitter{buf: []byte(text)}
	for s.at < len(s.buf) {
		from, was := s.at, s.state
		s.at += s.step(s.buf[from])
		piece := string(s.buf[from:s.at])
		switch {
		case s.state == '-' || s.state == '*' || was == '*':
			piece = ""
		case piece == "\n" && was == '\'':
			piece = `\n`
		case piece == "\n":
			piece = " "
		}
		out.WriteString(piece)
	}
	return strings.TrimSpace(out.String())
}
