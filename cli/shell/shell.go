// Package shell is the interactive SQL shell: it reads statements and meta
// commands, runs them through a client, and prints what comes back.
//
// It knows no flags, files, environment or signals; what it needs of them
// comes in through Options, so that a test drives a whole session through
// plain readers and writers. It does not keep credentials.
//
// Goroutines: one for each followed query, one for the statement that runs and
// one for its spinner. All belong to the Shell; Close waits for them.
package shell

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// Target is a server and for whom to act there.
type Target struct {
	URL string
	As  string // "" for oneself
}

// Script is one of several inputs that a Shell runs in order.
type Script struct {
	Name  string // identifies the script after an error
	Lines Lines
}

// Options are what a Shell needs from the process around it.
type Options struct {
	// Connect returns a client that is ready for use; the Shell closes it. It
	// is called at the start and by \connect and \as.
	Connect func(ctx context.Context, t Target) (*client.Client, error)
	Target  Target
	User    string // for the prompt

	Lines Lines // where statements come from; the Shell does not close it
	// Scripts, if not empty, are read in place of Lines, in order and in one session. The end of
	// a script ends a statement but not a transaction.
	Scripts []Script
	// Out and Err get results and everything else. Each write is whole lines.
	Out, Err io.Writer
	// Width returns the current width of the terminal that Out writes to, in columns, so that
	// tables fit it. If it is nil or returns 0, tables are as wide as their values. It may be
	// called concurrently.
	Width func() int

	// Import brings a file into a table, for \import. Its errors are not printed yet.
	Import func(context.Context, Importing) error

	// Interactive shells go on after an error, show prompts and hints, and
	// offer help. Others stop at the first error and, at the end of their
	// input, wait for followed queries to end.
	Interactive bool
	// Spinner shows the time that a long statement takes, on Err.
	Spinner bool
	// Interrupts are the user's Ctrl-C while a statement runs; nil never.
	Interrupts <-chan os.Signal

	Group  string // whose rows plain names mean at first; "" for the user's own
	Format Format // default Table
	Timing bool
	Params []any // fill $1 or ? of each statement that \bind gives none

	Label  string // recorded with the changes, until \label sets another
	DryRun bool   // statements are previewed, until \dry-run turns that off
}

// Shell is one session. Run is for one goroutine.
type Shell struct {
	opts   Options
	out    *lockedWriter
	err    *lockedWriter
	target Target
	client *client.Client

	split     Splitter
	dump      mysqldumpGuard
	held      []Statement // of a transaction that has no end yet
	names     vocabulary
	namespace string // set by USE
	group     string // set by \group
	label     string // set by \label
	dryRun    bool
	last      query // for \watch
	bound     []any // what \bind gave for the next statement
	format    Format
	timing    bool
	expanded  bool
	leaving   bool
	armed     bool // one more Ctrl-C leaves
	// interrupted tells that Ctrl-C was pressed since the line was entered.
	interrupted bool

	follows follows
}

// lockedWriter lets goroutines print whole blocks.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

// Write implements io.Writer.
func (l *lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}

// New returns a Shell that is not connected yet.
func New(opts Options) *Shell {
	if opts.Format == "" {
		opts.Format = Table
	}
	s := &Shell{opts: opts, target: opts.Target, group: opts.Group, format: opts.Format,
		timing: opts.Timing, label: opts.Label, dryRun: opts.DryRun}
	s.out, s.err = &lockedWriter{w: opts.Out}, &lockedWriter{w: opts.Err}
	s.follows.active = map[int]*follow{}
	return s
}

// Close ends followed queries and the connection.
func (s *Shell) Close() error {
	s.follows.stop()
	if s.client == nil {
		return nil
	}
	return s.client.Close()
}

// connect replaces the connection. The old one stays when the new one fails.
func (s *Shell) connect(ctx context.Context, t Target) error {
	c, err := s.opts.Connect(ctx, t)
	if err != nil {
		return err
	}
	old := s.client
	s.client, s.target = c, t
	s.names.forget()
	if old == nil {
		return nil
	}
	if n := s.follows.stop(); n > 0 {
		s.say("%s ended", units.Count(n, "subscription"))
	}
	return old.Close()
}

// Run reads and runs statements until the input ends or the user leaves. It
// returns the first error of a shell that is not interactive; what went wrong
// has then been printed.
func (s *Shell) Run(ctx context.Context) error {
	if err := s.connect(ctx, s.target); err != nil {
		s.fail(err, "")
		return err
	}
	if s.opts.Interactive {
		s.names.refresh(ctx, s.client)
	}
	scripts := s.opts.Scripts
	if len(scripts) == 0 {
		scripts = []Script{{Lines: s.opts.Lines}}
	}
	for _, script := range scripts {
		s.opts.Lines, s.split = script.Lines, Splitter{endsAtG: true}
		err := s.read(ctx)
		if err != nil && len(scripts) > 1 {
			s.say("stopped in %s", Printable(script.Name))
		}
		if err != nil {
			return err
		}
		if s.leaving {
			return s.abandon()
		}
	}
	return s.finish(ctx)
}

// read runs the current input until it ends or the user leaves. Except at a prompt, the last
// statement needs no semicolon.
func (s *Shell) read(ctx context.Context) error {
	for !s.leaving {
		line, err := s.readLine()
		switch {
		case errors.Is(err, ErrInterrupt):
			s.interruptedPrompt(line)
			continue
		case err == io.EOF:
			if st, ok := s.split.Rest(); ok && !s.opts.Interactive {
				return s.take(ctx, st)
			}
			return nil
		case err != nil:
			s.fail(err, "")
			return err
		}
		s.armed = false
		if err := s.line(ctx, line); err != nil && !s.opts.Interactive {
			return err
		}
	}
	return nil
}

// interruptedPrompt drops what was typed; with nothing typed a second Ctrl-C
// leaves.
func (s *Shell) interruptedPrompt(typed string) {
	switch {
	case typed != "" || !s.split.Empty():
		s.split.Reset()
		s.armed = false
	case s.armed:
		s.leaving = true
	default:
		s.armed = true
		s.say(`press Ctrl-C again or type \q to quit`)
	}
}

// line takes one line of input.
func (s *Shell) line(ctx context.Context, line string) error {
	s.interrupted = false
	select {
	case <-s.opts.Interrupts: // one that came when nothing ran
	default:
	}
	command := strings.TrimSpace(line)
	if s.split.Empty() {
		if strings.HasPrefix(command, `\`) {
			s.split.Feed("\n")
			s.remember(command)
			return s.meta(ctx, command)
		}
		if s.opts.Interactive && (command == "exit" || command == "quit") {
			s.leaving = true
			return nil
		}
	}
	for _, st := range s.split.Feed(line + "\n") {
		s.remember(st.Text + ";")
		if err := s.take(ctx, st); err != nil || s.leaving || s.interrupted {
			s.split.Reset()
			return err
		}
	}
	return nil
}

// finish sends an unfinished transaction and waits for followed queries, except at a prompt.
func (s *Shell) finish(ctx context.Context) error {
	if s.opts.Interactive {
		return s.abandon()
	}
	if len(s.held) > 0 {
		return s.send(ctx) // the server says what is missing
	}
	return s.follows.wait(ctx, s.opts.Interrupts)
}

// remember keeps a line for the history, unless it may hold a password or a secret.
func (s *Shell) remember(text string) {
	text = fold(text)
	upper := strings.ToUpper(text)
	if !strings.Contains(upper, "PASSWORD") && !strings.Contains(upper, "SECRET") {
		s.opts.Lines.Remember(text)
	}
}

func (s *Shell) prompt() string {
	if !s.split.Empty() {
		return "    -> "
	}
	who := s.opts.User
	if s.target.As != "" {
		who += " as " + s.target.As
	}
	if s.group != "" {
		who += " in " + s.group
	}
	if s.namespace != "" {
		who += "/" + s.namespace
	}
	if s.label != "" {
		who += " [" + s.label + "]"
	}
	if s.dryRun {
		who += " (dry run)"
	}
	mark := "> "
	if len(s.held) > 0 {
		mark = "*> "
	}
	return strings.TrimSpace("kalam "+Printable(who)) + mark
}

// query is what is sent to the server.
type query struct {
	sql    string
	params []any
	line   int // of the input, from 1, on which it begins; 0 for what was typed

	parts []Statement // of a transaction, where it comes with lines

	isTransaction bool
	withoutLabel  bool // the session's label does not apply
}

// params returns what fills the parameters of the next statement.
func (s *Shell) params() []any {
	bound := s.bound
	s.bound = nil
	if bound == nil {
		return s.opts.Params
	}
	return bound
}

// run runs one statement and prints its outcome.
func (s *Shell) run(ctx context.Context, q query) error {
	s.last = q
	start := time.Now()
	var rs *client.Results
	req := s.request(q)
	err := s.busy(ctx, func(ctx context.Context) (err error) {
		rs, err = s.client.Do(ctx, req)
		return err
	})
	if rs != nil { // also what was done before a failure
		for _, r := range rs.Results {
			if req.DryRun && len(r.Schema.Columns()) == 0 {
				continue // the diff replaces a message such as "deleted 3 rows"
			}
			if err := s.print(s.renderResult(r, q)); err != nil {
				return err
			}
		}
		s.warn(rs.Warnings)
	}
	if err != nil {
		s.say("%s", explain(err, q))
		return err
	}
	if req.DryRun {
		if err := s.print(renderDryRun(rs.Changes, s.format)); err != nil {
			return err
		}
		s.say("dry run; nothing was committed")
	}
	if s.timing {
		s.say("%s", timing(rs.Took, time.Since(start)))
	}
	s.after(ctx, q.sql)
	return nil
}

// print writes rendered text to the output, unless rendering has failed.
func (s *Shell) print(text []byte, err error) error {
	if err == nil {
		_, err = s.out.Write(text)
	}
	return err
}

// after keeps the namespace of USE, and learns new names after a change of
// the catalogue.
func (s *Shell) after(ctx context.Context, sql string) {
	words := strings.Fields(fold(sql))
	if len(words) == 0 {
		return
	}
	switch strings.ToUpper(words[0]) {
	case "USE":
		name := strings.TrimSpace(strings.TrimSpace(fold(sql))[len(words[0]):])
		if parts := sqltext.NameParts(name); len(parts) == 1 {
			s.namespace = parts[0]
		}
	case "CREATE", "ALTER", "DROP":
		if s.opts.Interactive {
			s.names.refresh(ctx, s.client)
		}
	}
}
