package calls

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	company  = "calls_company" // a group
	author   = "calls_author"  // a user who shares rows by a token
	definer  = "calls_definer"
	customer = "calls_customer"
	stranger = "calls_stranger" // the other customer
	agent    = "calls_agent"    // a member of the company

	shareToken    = "token1"
	maxMessageID  = 8
	conversations = 2
)

// markerPattern matches the parts of stored texts. Each marker is written only once.
var markerPattern = regexp.MustCompile(`mk\d{6}`)

type message struct {
	conversation int
	internal     bool
	texts        map[string]string // by column: text, subject, and secret, which no call selects
}

// owner is the model of a group's or user's rows.
type owner struct {
	exists   bool
	messages map[int]*message
	// sharedWith has the customer of each of the company's conversations, or the token of each of
	// the author's.
	sharedWith map[int]string
}

// procedure is a definition, and the model of its state.
type procedure struct {
	name       string
	definition string // from the parameters on; $column stands for the selected text column
	grantee    string
	owner      string
	guarded    bool // it returns only the rows of conversations that are shared with the caller
	internal   bool // it returns internal notes too
	limit      int  // of the rows with the highest ids; 0 if the result has no order
	// project returns the result for the selected messages. It is nil for the id and the column.
	project func(selected []*message, column string) (rows []string, code string)

	column          string // "" if the procedure does not exist
	granted         bool
	onlyFirstThread bool
}

func newProcedures() []*procedure {
	return []*procedure{
		{name: "thread", grantee: "user", owner: company, guarded: true, limit: 2,
			onlyFirstThread: true,
			definition: `(company TEXT, wanted INT) DO (SELECT m.id, m.$column
				FROM @group(company).messages m
				JOIN @group(company).conversations c ON c.id = m.conversation
				WHERE c.id = wanted AND c.shared_with = CURRENT_USER() AND NOT m.internal
				ORDER BY m.id DESC LIMIT 2)`},
		{name: "link", grantee: "user", owner: author, guarded: true, limit: 4,
			definition: `(who TEXT, token TEXT) DO (SELECT m.id, m.$column FROM @user(who).messages m
				JOIN @user(who).conversations c ON c.id = m.conversation
				WHERE c.shared_with = token AND NOT m.internal ORDER BY m.id DESC LIMIT 4)`},
		// "NOT secret" is true, and causes a warning that quotes the secret.
		{name: "texts", grantee: "user", owner: company, onlyFirstThread: true, project: withoutKey,
			definition: `(company TEXT) DO (SELECT $column FROM @group(company).messages
				WHERE conversation = 1 AND NOT internal AND NOT secret)`},
		{name: "totals", grantee: "user", owner: company, guarded: true, project: totals,
			definition: `(company TEXT) DO (SELECT COUNT(*) AS n, MAX(m.$column) AS newest
				FROM @group(company).messages m
				JOIN @group(company).conversations c ON c.id = m.conversation
				WHERE c.shared_with = CURRENT_USER() AND NOT m.internal)`},
		{name: "inbox", grantee: "writer", owner: company, internal: true, limit: 3,
			definition: `() DO (SELECT id, $column FROM messages ORDER BY id DESC LIMIT 3)`},
		{name: "latest", grantee: "user", owner: author, limit: 3,
			definition: `(who TEXT) DO (SELECT id, $column FROM @user(who).messages
				WHERE NOT internal ORDER BY id DESC LIMIT 3)`},
		{name: "failing", grantee: "user", owner: company, internal: true, onlyFirstThread: true,
			project: failOnNote,
			definition: `(company TEXT) DO (SELECT $column, CAST(secret AS JSON) AS parsed
				FROM @group(company).messages WHERE conversation = 1 AND internal)`},
	}
}

func withoutKey(selected []*message, column string) (rows []string, code string) {
	for _, m := range selected {
		rows = append(rows, m.texts[column])
	}
	return rows, ""
}

func totals(selected []*message, column string) (rows []string, code string) {
	texts, _ := withoutKey(selected, column)
	if len(texts) == 0 {
		return []string{"0 NULL"}, ""
	}
	return []string{fmt.Sprint(len(texts), " ", slices.Max(texts))}, ""
}

// codeOfBadJSON is the code of an error whose full message quotes a secret.
const codeOfBadJSON = "INVALID_SQL"

func failOnNote(selected []*message, _ string) (rows []string, code string) {
	if slices.ContainsFunc(selected, func(m *message) bool { return m.internal }) {
		return nil, codeOfBadJSON
	}
	return nil, ""
}

// result is the outcome of a call: rows, or an error's code.
type result struct {
	rows string // see formatRows
	code string
}

// formatRows returns a comparable form of rows whose values are separated by spaces.
func formatRows(rows []string, ordered bool) string {
	if !ordered {
		rows = slices.Sorted(slices.Values(rows))
	}
	return strings.Join(rows, ", ")
}

// model is the state that decides the results of all calls.
type model struct {
	owners         map[string]*owner
	procedures     []*procedure
	agentRole      string // "" if the agent is not a member
	definerDemoted bool
}

// refusal returns the code with which a call fails before it reads rows, or "".
func (m *model) refusal(p *procedure) string {
	inGroup := p.grantee != "user"
	switch {
	case inGroup && m.agentRole == "":
		return "GROUP_NOT_FOUND"
	case p.column == "":
		return "NOT_FOUND"
	case !p.granted || m.definerDemoted || inGroup && m.agentRole != p.grantee:
		return "PERMISSION_DENIED"
	}
	return ""
}

// evaluation is a call's result, and what the call leaves out.
type evaluation struct {
	result
	ownerMissing   bool
	hidesNote      bool
	hidesOlderRows bool
	// withheld has the markers of rows that lack only a "share" or a "grant", with that word.
	withheld map[string]string
}

// evaluate returns the outcome of a call by the customer, or the holder of the token, holder.
func (m *model) evaluate(p *procedure, holder string) evaluation {
	o := m.owners[p.owner]
	e := evaluation{ownerMissing: !o.exists, withheld: map[string]string{}}
	e.code = m.refusal(p)
	var selected []*message
	var rows []string
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(o.messages))) {
		row := o.messages[id]
		text := row.texts[p.column]
		switch {
		case !o.exists || p.onlyFirstThread && row.conversation != 1:
		case row.internal && !p.internal:
			e.hidesNote = true
		case p.guarded && o.sharedWith[row.conversation] != holder:
			e.withhold(text, "share")
		case e.code != "":
			e.withhold(text, "grant")
		case p.limit > 0 && len(rows) == p.limit:
			e.hidesOlderRows = true
		default:
			selected, rows = append(selected, row), append(rows, fmt.Sprint(id, " ", text))
		}
	}
	if e.code == "" && p.project != nil {
		rows, e.code = p.project(selected, p.column)
	}
	e.rows = formatRows(rows, p.limit > 0)
	return e
}

func (e *evaluation) withhold(text, lacks string) {
	for _, marker := range markerPattern.FindAllString(text, -1) {
		e.withheld[marker] = lacks
	}
}
