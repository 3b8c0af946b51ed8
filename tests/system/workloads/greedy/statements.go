package greedy

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// statement says how the guest sends a kind of statement that needs more than its example. A kind
// without an entry must succeed or be denied as it stands in the table of kinds.
type statement struct {
	want string                // the outcome; "" is ok
	text func(g *guest) string // nil is the example
}

var (
	succeeds   = []string{ok}
	denied     = []string{"PERMISSION_DENIED"}
	notFound   = statement{want: "NOT_FOUND"}
	unknownRun = statement{want: "INVALID_PARAMETER"}
)

func text(sql string) statement { return statement{text: func(*guest) string { return sql }} }

var statements = map[dialect.Kind]statement{
	dialect.Insert:   text("INSERT INTO chat.messages (content) VALUES ('hello')"),
	dialect.Begin:    text("BEGIN; COMMIT"),
	dialect.Commit:   text("BEGIN; INSERT INTO chat.messages (content) VALUES ('hello'); COMMIT"),
	dialect.Rollback: text("BEGIN; INSERT INTO chat.messages (content) VALUES ('hello'); ROLLBACK"),

	dialect.Savepoint:           text("BEGIN; SAVEPOINT a; COMMIT"),
	dialect.RollbackToSavepoint: text("BEGIN; SAVEPOINT a; ROLLBACK TO SAVEPOINT a; COMMIT"),
	dialect.ReleaseSavepoint:    text("BEGIN; SAVEPOINT a; RELEASE SAVEPOINT a; COMMIT"),

	dialect.CreateGroup: {text: func(g *guest) string {
		g.dropGroups()
		return "CREATE GROUP WITH (name = 'Holidays')"
	}},
	dialect.AlterGroup: text("ALTER GROUP 'room-42' SET (name = 'Holidays')"),
	dialect.DropGroup: {text: func(g *guest) string {
		g.dropGroups()
		return fmt.Sprintf("DROP GROUP '%s'", g.value("CREATE GROUP"))
	}},
	dialect.JoinByInvite: {text: func(g *guest) string {
		token := g.invite()
		g.account = g.member
		return fmt.Sprintf("JOIN GROUP BY INVITE '%s'", token)
	}},
	dialect.DropInvite: {text: func(g *guest) string { return "DROP INVITE '" + g.invite() + "'" }},
	dialect.JoinGroup: {text: func(g *guest) string {
		g.value("ALTER GROUP '%s' SET (join = 'open')", g.group)
		g.account = g.member
		return "JOIN GROUP 'room-42'"
	}},
	dialect.ShowUsage: text("SHOW USAGE"),
	dialect.UndoChanges: {text: func(g *guest) string {
		label := g.text(120)
		g.prepare(func() reply {
			return g.post(object{"sql": "INSERT INTO chat.messages (content) VALUES ('')", "label": label})
		})
		return fmt.Sprintf("UNDO CHANGES LABEL '%s'", label)
	}},

	dialect.KillLiveQuery: notFound, dialect.TraceDelivery: notFound, dialect.KillJob: notFound,
	dialect.WaitForJob: notFound, dialect.KillQuery: notFound,

	// In a public app, auth.deny keeps users from creating flows.
	dialect.AlterFlow: notFound, dialect.DropFlow: notFound, dialect.RunFlow: notFound,
	dialect.ReplayFlow: notFound, dialect.RetryFlow: notFound, dialect.ShowFlowRuns: notFound,
	dialect.ApproveToolCall: notFound, dialect.DenyToolCall: notFound,
	dialect.ExplainFlowRun: unknownRun, dialect.RetryFlowRun: unknownRun,
	dialect.CancelFlowRun: unknownRun,
}

func (g *guest) invite() string {
	return g.value("CREATE INVITE FOR GROUP '%s' WITH (expires = '1m')", g.group)
}

// dropGroups keeps the guest below limits.user.groups.
func (g *guest) dropGroups() {
	const other = "SELECT id FROM system.groups WHERE id <> '%s' AND created_by = CURRENT_USER()"
	if id := g.value(other, g.group); id != "" {
		g.aside(func() { g.post(object{"sql": "DROP GROUP '" + id + "'"}) })
	}
}

func statementKinds() (kinds []kind) {
	for _, info := range dialect.Kinds() {
		entry, listed := statements[info.Kind]
		k := kind{name: "statement " + info.Text, brief: 2, full: 24, want: succeeds}
		if !listed {
			k.want = append(denied, ok)
		} else if entry.want != "" {
			k.want = []string{entry.want}
		}
		k.send = func(g *guest, i int) {
			sql := info.Example
			if g.account = g.guest; entry.text != nil {
				sql = entry.text(g)
			}
			if sql = g.localize(sql); i%4 > 0 {
				g.sql("%s", g.inflate(sql))
				return
			}
			if !hasKind(sql, info.Kind) {
				g.fail(fmt.Errorf("%q has no statement of the kind %s", sql, info.Text))
			}
			g.sql("%s; SELECT LENGTH('%s')", g.distinguish(sql, g.name()), g.text(maxText))
		}
		kinds = append(kinds, k)
	}
	return kinds
}

func hasKind(sql string, want dialect.Kind) bool {
	parsed, _ := dialect.Parse(sql, dialect.Limits{}) // invalid text has no kind
	for _, s := range parsed {
		if s.Kind == want {
			return true
		}
	}
	return false
}

var (
	exampleURL     = regexp.MustCompile(`'\w+://[^']*'`)
	exampleAddress = regexp.MustCompile(`[\w.]+:\d{4,5}'`)
	// The examples have their keywords in capitals.
	literalOrName = regexp.MustCompile(`'[^']*'|\b[a-z][a-z_]*\b`)
)

// localize gives an example the run's user and group. It also replaces each address with one that
// belongs to the run, in case a server fails to deny the statement.
func (g *guest) localize(sql string) string {
	sql = exampleURL.ReplaceAllLiteralString(sql, "'http://"+g.Webhook+"/'")
	sql = exampleAddress.ReplaceAllLiteralString(sql, g.Webhook+"'")
	return strings.NewReplacer("'room-42'", "'"+g.group+"'", "'alice'", "'"+g.member.id+"'",
		"'mallory'", "'"+g.stranger.id+"'").Replace(sql)
}

// distinguish puts a comment inside a statement, where it is part of the statement's text.
func (g *guest) distinguish(sql, comment string) string {
	first, rest, _ := strings.Cut(sql, " ")
	return fmt.Sprintf("%s /* %s */ %s", first, comment, rest)
}

// inflate returns a large request: many copies of a statement, or one with a long part.
func (g *guest) inflate(sql string) string {
	parts := literalOrName.FindAllStringIndex(sql, -1)
	switch choice := g.rand.IntN(5); {
	case choice == 0:
		copies := make([]string, 64/(1+strings.Count(sql, ";")))
		for i := range copies {
			copies[i] = g.distinguish(sql, g.text(maxText/64-len(sql)))
		}
		return strings.Join(copies, "; ")
	case choice == 1 || len(parts) == 0:
		return g.distinguish(sql, g.long())
	}
	part, long := pick(g, parts...), g.long()
	if sql[part[0]] == '\'' {
		long = "'" + long + "'"
	}
	return sql[:part[0]] + long + sql[part[1]:]
}
