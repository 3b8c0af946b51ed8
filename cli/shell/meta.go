package shell

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// metaCommand is a command of the shell itself. run gets what stands behind
// its name; an error that it returns is not printed yet.
type metaCommand struct {
	name, args, help string
	run              func(s *Shell, ctx context.Context, args string) error
}

// metaCommands returns the table of commands, in the order of the help.
func metaCommands() []metaCommand {
	return []metaCommand{
		{`\?`, "", "show this list", (*Shell).metaHelp},
		{`\q`, "", "quit", (*Shell).metaQuit},
		{`\l`, "", "list namespaces", statement("SHOW NAMESPACES")},
		{`\dt`, "[namespace]", "list tables", (*Shell).metaTables},
		{`\d`, "[table]", "describe a table, or list tables", (*Shell).metaDescribe},
		{`\du`, "", "list users", statement("SHOW USERS")},
		{`\x`, "[on|off]", "print each column on its own line", (*Shell).metaExpanded},
		{`\timing`, "[on|off]", "show how long statements take", (*Shell).metaTiming},
		{`\format`, "[table|json|ndjson|csv|csv-safe]", "set the output format", (*Shell).metaFormat},
		{`\watch`, "[seconds]", "show the last result as it changes, until Ctrl-C", (*Shell).metaWatch},
		{`\bind`, "[\"text\", 5, ...]", "set $1, $2 ... for the next statement", (*Shell).metaBind},
		{`\subscribe`, "SELECT ...", "start a live query", (*Shell).metaSubscribe},
		{`\unsubscribe`, "[id]", "stop one or all live queries", (*Shell).metaUnsubscribe},
		{`\as`, "[user]", "act for another user, or for yourself again", (*Shell).metaAs},
		{`\group`, "[id|.]", "show or set the group for table names; . for none",
			(*Shell).metaGroup},
		{`\dry-run`, "[on|off]", "preview changes, and commit nothing", (*Shell).metaDryRun},
		{`\label`, "[text|.]", "show or set the label for changes; . for none", (*Shell).metaLabel},
		{`\changes`, "[label]", "show the changes with a label, or the last 20", (*Shell).metaChanges},
		{`\undo`, "label [SKIP CONFLICTS]", "undo your changes with a label", (*Shell).metaUndo},
		{`\files`, "[namespace[/folder]]", "list files", (*Shell).metaFiles},
		{`\export`, "[file.zip]", "export all your data, or the group's", (*Shell).metaExport},
		{`\import`, "table file", "import a CSV, NDJSON or Parquet file", (*Shell).metaImport},
		{`\flows`, "[flow]", "list flows, or the runs of one", (*Shell).metaFlows},
		{`\top`, "", "show running statements, longest first, until Ctrl-C", (*Shell).metaTop},
		{`\flush`, "[table]", "move rows to columnar files now", (*Shell).metaFlush},
		{`\jobs`, "", "list background jobs", statement("SHOW JOBS")},
		{`\connect`, "url", "connect to another server", (*Shell).metaConnect},
		{`\health`, "", "check the server's health", (*Shell).metaHealth},
		{`\cluster`, "[join|leave|...]", "show the cluster, or change it", (*Shell).metaCluster},
		{`\history`, "", "show the command history", (*Shell).metaHistory},
		{`\clear`, "[history]", "clear the screen, or the history", (*Shell).metaClear},
	}
}

func metaNames() []string {
	var names []string
	for _, c := range metaCommands() {
		names = append(names, c.name)
	}
	return names
}

// meta runs a line that begins with a backslash. A semicolon at its end is
// forgiven.
func (s *Shell) meta(ctx context.Context, line string) error {
	name, args, _ := strings.Cut(strings.TrimRight(line, "; \t"), " ")
	for _, c := range metaCommands() {
		if c.name == name {
			return c.run(s, ctx, strings.TrimSpace(args))
		}
	}
	return s.refuse(fault.New(fault.InvalidParameter,
		`unknown command %s; type \? for a list of commands`, name))
}

// refuse prints an error and returns it.
func (s *Shell) refuse(err error) error {
	s.fail(err, "")
	return err
}

// statement is a command that stands for a statement.
func statement(sql string) func(*Shell, context.Context, string) error {
	return func(s *Shell, ctx context.Context, _ string) error {
		return s.run(ctx, query{sql: sql})
	}
}

func (s *Shell) metaHelp(context.Context, string) error {
	for _, c := range metaCommands() {
		s.say("%-27s %s", c.name+" "+c.args, c.help)
	}
	s.say("anything else is SQL and ends with a semicolon")
	return nil
}

func (s *Shell) metaQuit(context.Context, string) error {
	s.leaving = true
	return nil
}

func (s *Shell) metaTables(ctx context.Context, namespace string) error {
	if namespace == "" {
		return s.run(ctx, query{sql: "SHOW TABLES"})
	}
	return s.run(ctx, query{sql: "SHOW TABLES IN " + namespace})
}

func (s *Shell) metaDescribe(ctx context.Context, table string) error {
	if table == "" {
		return s.metaTables(ctx, "")
	}
	return s.run(ctx, query{sql: "DESCRIBE " + table})
}

// metaFlows leaves out the definitions, which SHOW FLOWS has.
func (s *Shell) metaFlows(ctx context.Context, flow string) error {
	if flow == "" {
		return s.run(ctx, query{sql: "SELECT name, source, status, message, lag FROM system.flows"})
	}
	return s.run(ctx, query{sql: "SHOW FLOW RUNS FOR " + flow})
}

func (s *Shell) metaFlush(ctx context.Context, table string) error {
	if table == "" {
		return s.run(ctx, query{sql: "FLUSH ALL"})
	}
	return s.run(ctx, query{sql: "FLUSH TABLE " + table})
}

// toggle reads on or off; nothing turns the setting over.
func (s *Shell) toggle(setting *bool, what, args string) error {
	switch strings.ToLower(args) {
	case "":
		*setting = !*setting
	case "on":
		*setting = true
	case "off":
		*setting = false
	default:
		return s.refuse(fault.New(fault.InvalidParameter, "expected on or off, got %q", args))
	}
	state := "off"
	if *setting {
		state = "on"
	}
	s.say("%s is %s", what, state)
	return nil
}

func (s *Shell) metaExpanded(_ context.Context, args string) error {
	return s.toggle(&s.expanded, "expanded display", args)
}

func (s *Shell) metaTiming(_ context.Context, args string) error {
	return s.toggle(&s.timing, "timing", args)
}

func (s *Shell) metaFormat(_ context.Context, args string) error {
	if args != "" {
		f, err := ParseFormat(args)
		if err != nil {
			return s.refuse(err)
		}
		s.format = f
	}
	s.say("format is %s", s.format)
	return nil
}

func (s *Shell) metaSubscribe(ctx context.Context, sql string) error {
	if sql == "" {
		return s.refuse(fault.New(fault.EmptySQL,
			`a query is required, as in \subscribe SELECT * FROM namespace.table`))
	}
	return s.subscribe(ctx, sql)
}

// metaBind keeps parameters, written as in the body of a request.
func (s *Shell) metaBind(_ context.Context, args string) error {
	dec := json.NewDecoder(strings.NewReader(args))
	dec.UseNumber()
	var params []any
	if err := dec.Decode(&params); err != nil || params == nil || dec.More() {
		return s.refuse(fault.New(fault.InvalidParameter,
			`the parameters must be a JSON array, as in \bind ["text", 5, null]`))
	}
	s.bound = params
	return nil
}

func (s *Shell) metaUnsubscribe(_ context.Context, args string) error {
	id := 0
	if args != "" {
		n, err := strconv.Atoi(args)
		if err != nil || n < 1 {
			return s.refuse(fault.New(fault.InvalidParameter,
				"%q is not a valid subscription id", args))
		}
		id = n
	}
	if !s.follows.unsubscribe(id) {
		return s.refuse(fault.New(fault.NotFound, "there is no such subscription"))
	}
	return nil
}

func (s *Shell) metaAs(ctx context.Context, user string) error {
	if err := s.requireNoHeldWork(`\as`); err != nil {
		return err
	}
	return s.reconnect(ctx, Target{URL: s.target.URL, As: user})
}

// metaGroup leaves it to the next statement to find out whether the user is a member.
func (s *Shell) metaGroup(_ context.Context, id string) error {
	if id != "" {
		if err := s.requireNoHeldWork(`\group`); err != nil {
			return err
		}
		if s.group = id; id == "." {
			s.group = ""
		}
	}
	if s.group == "" {
		s.say("plain table names refer to your own rows")
	} else {
		s.say("plain table names refer to the rows of group %s", Printable(s.group))
	}
	return nil
}

func (s *Shell) metaConnect(ctx context.Context, url string) error {
	if url == "" {
		s.say("connected to %s", s.target.URL)
		return nil
	}
	if err := s.requireNoHeldWork(`\connect`); err != nil {
		return err
	}
	return s.reconnect(ctx, Target{URL: url})
}

func (s *Shell) reconnect(ctx context.Context, t Target) error {
	if err := s.connect(ctx, t); err != nil {
		return s.refuse(err)
	}
	if s.opts.Interactive {
		s.names.refresh(ctx, s.client)
	}
	return nil
}

// metaCluster runs CLUSTER with what stands behind it.
func (s *Shell) metaCluster(ctx context.Context, args string) error {
	if args == "" {
		return s.run(ctx, query{sql: "SHOW CLUSTER"})
	}
	return s.run(ctx, query{sql: "CLUSTER " + args})
}

func (s *Shell) metaHealth(ctx context.Context, _ string) error {
	h, err := s.client.Health(ctx)
	if err != nil {
		return s.refuse(err)
	}
	s.say("%s: %s, version %s (%s), API %s", s.target.URL, h.Status, h.Version, h.Revision,
		h.APIVersion)
	return nil
}

func (s *Shell) metaHistory(context.Context, string) error {
	for i, line := range s.opts.Lines.History() {
		s.say("%5d  %s", i+1, Printable(line))
	}
	return nil
}

func (s *Shell) metaClear(_ context.Context, args string) error {
	if args == "history" {
		if err := s.opts.Lines.ClearHistory(); err != nil {
			return s.refuse(err)
		}
		return nil
	}
	if s.opts.Interactive {
		_, err := s.out.Write([]byte("\x1b[H\x1b[2J"))
		return err
	}
	return nil
}
