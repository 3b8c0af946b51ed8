package schemadiff

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/secretparam"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
)

// Empty drops all definitions on a temporary server.
func Empty(ctx context.Context, c *client.Client) error {
	s, err := Read(ctx, c)
	if err != nil {
		return err
	}
	plan := compareDirectly(s, new(Schema), nil)
	plan.Steps = append(plan.Steps,
		Step{SQL: "DROP NAMESPACE IF EXISTS " + historyNamespace + " CASCADE"})
	return plan.Apply(ctx, c)
}

// Restore replaces everything on a temporary server with the definitions of s.
func Restore(ctx context.Context, c *client.Client, s *Schema) error {
	plan, err := Compare(new(Schema), s, nil)
	if err == nil {
		err = Empty(ctx, c)
	}
	if err != nil {
		return err
	}
	return plan.Apply(ctx, c)
}

// Load replaces everything on a temporary server with the definitions in text, which is UTF-8 with
// LF line ends. Errors start with file and the line.
func Load(ctx context.Context, c *client.Client, file, text string) (*Schema, error) {
	s := &Schema{file: file, lines: make(map[objectID]int)}
	var splitter shell.Splitter
	statements := splitter.Feed(text + "\n")
	if !splitter.Empty() {
		last, ok := splitter.Rest()
		if !ok {
			return nil, s.errorAt(1+strings.Count(strings.TrimSpace(text), "\n"),
				fault.New(fault.InvalidSQL, "the file ends inside a comment; close it with */"))
		}
		statements = append(statements, last)
	}
	if err := Empty(ctx, c); err != nil {
		return nil, err
	}
	namespace := ""
	var recheck []objectID
	for i, st := range statements {
		words := strings.Join(sqltext.Words(st.Text), " ")
		if reason := refusal(st.Text, words); reason != "" {
			return nil, s.errorAt(st.Line, fault.New(fault.Unsupported, "%s", reason))
		}
		results, err := Step{Namespace: namespace, SQL: st.Text}.run(ctx, c, secretparam.Random)
		if err != nil {
			before := st.Text[:min(max(fault.From(err).Position-1, 0), len(st.Text))]
			if rest, _, _ := strings.Cut(st.Text[len(before):], "\n"); fault.Is(err, fault.InvalidSQL) &&
				strings.Contains(rest, "\u00a0") {
				err = explain(err, "the line has a no-break space, which may be the cause")
			}
			if mentions(st.Text, "references") {
				err = explainOrder(err, statements[i+1:])
			}
			return nil, s.errorAt(st.Line+strings.Count(before, "\n"), err)
		}
		if name, ok := strings.CutPrefix(words, "use "); ok {
			namespace = strings.TrimPrefix(name, "namespace ")
		} else if m := createWords.FindStringSubmatch(words); m != nil {
			s.lines[objectID{m[1], cmp.Or(m[2], namespace), m[3]}] = st.Line
			s.lines[objectID{m[1], m[2], m[3]}] = st.Line // it may belong to no namespace
			if len(results.Warnings) > 0 && (m[1] == kindFlow || m[1] == kindProcedure) {
				recheck = append(recheck, objectID{m[1], cmp.Or(m[2], namespace), m[3]})
				continue
			}
		} else if m := indexWords.FindStringSubmatch(words); m != nil {
			s.lines[objectID{kindTable, cmp.Or(m[2], namespace), m[3]}.index(m[1])] = st.Line
		}
		s.warn(st.Line, results)
	}
	read, err := Read(ctx, c)
	if err != nil {
		return nil, err
	}
	s.objects, s.byID = read.objects, read.byID
	// These may have warned of something that the file defines further down.
	for _, o := range s.objects {
		if !slices.Contains(recheck, o.id) {
			continue
		}
		results, err := o.defineAgain(ctx, c)
		if err != nil {
			return nil, s.errorAt(s.lines[o.id], err)
		}
		s.warn(s.lines[o.id], results)
	}
	s.FindFlowSecrets(statements)
	s.warnOfUnsetSecrets()
	return s, nil
}

func (s *Schema) warn(line int, results *client.Results) {
	for _, warning := range results.Warnings {
		s.Warnings = append(s.Warnings, fmt.Sprintf("%s:%d: %s", s.file, line, warning))
	}
}

// explainOrder adds advice if a foreign key's table is missing because it is defined later.
func explainOrder(err error, later []shell.Statement) error {
	f := fault.From(err)
	for _, st := range later {
		m := createWords.FindStringSubmatch(strings.Join(sqltext.Words(st.Text), " "))
		if m != nil && m[1] == kindTable && f.Code == fault.TableNotFound &&
			strings.Contains(strings.ToLower(f.Message), m[2]+"."+m[3]+",") {
			return fault.New(f.Code, "table %s is not defined until line %d; move it up, or add the "+
				"foreign key below it with ALTER TABLE", m[3], st.Line)
		}
	}
	return err
}

// These match the words of a statement, joined by spaces.
var (
	createWords = pattern(`create (?:\w+ ){0,2}?(table|view|procedure|flow|topic|model|webhook) ` +
		`(?:if not exists )?(?:(\S+) \. )?(\S+)`)
	definitionWords = pattern(`(?:use|grant|revoke|(?:create|alter) (?:or replace )?` +
		`(?:(?:user |shared |stream )?table|(?:unique |fulltext |vector )?index|namespace|database|` +
		`schema|view|algorithm|sql security|policy|procedure|flow|topic|model|webhook)) `)
	indexWords  = pattern(`create (?:\w+ )?index (?:if not exists )?(\S+) on (?:(\S+) \. )?(\S+)`)
	tableWords  = pattern(`(create|alter) (?:\w+ )?(table|index) `)
	quotedNames = regexp.MustCompile(sqltext.QuotedName + `|"[^"]*"`)
)

// refusal returns why a migration would not reproduce a statement, or "".
func refusal(sql, words string) string {
	variable, literal := secretparam.Find(sql)
	m := tableWords.FindStringSubmatch(words)
	switch {
	case literal:
		return "a schema file must not contain a secret; write ? in its place, and set the " +
			"environment variable " + variable
	case strings.HasPrefix(words, "alter flow ") && variable == "":
		return "a migration would leave out ALTER FLOW; put options in CREATE FLOW ... WITH (...), " +
			"set each secret with its own ALTER FLOW namespace.flow SET (secret_name = ?), " +
			"and pause the flow on the running server"
	case strings.HasPrefix(words, "drop "), strings.HasPrefix(words, "rename "):
		return "a schema file describes only the result; delete or edit the CREATE statement instead"
	case !definitionWords.MatchString(words):
		return "expected USE, GRANT, REVOKE, or CREATE of a namespace, table, index, view, policy, " +
			"procedure, flow, topic, model or webhook; put rows, users, groups and storages in " +
			"seed.sql or a migration of your own"
	case m != nil && mentions(quotedNames.ReplaceAllString(sql, " "), "select"):
		return "a table's definition can't have a query, because a migration would leave out the " +
			"rows; list the columns, and use a policy for a condition with a subquery"
	case m != nil && m[1]+m[2] != "createtable" && mentions(sql, eventsTable):
		return "the server manages " + eventsTable + "; change it in a migration of your own"
	case IsGuard(words) || mentions(sql, historyNamespace):
		return "the names " + closedName + ", " + migrationlock.Option + " and " + historyNamespace +
			" are reserved; use another"
	}
	return ""
}
