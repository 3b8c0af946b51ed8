package dialect

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const (
	maxTools          = 64
	defaultToolRounds = 5
	maxToolRounds     = 20

	defaultApprovalTimeout = 24 * time.Hour
)

const (
	wordParts   = "PARTS"
	wordApprove = "APPROVE"
	wordDeny    = "DENY"
)

// flowGenerate reads the clauses after GENERATE; see ast.FlowGenerate.
func (p *parser) flowGenerate() (g *ast.FlowGenerate, err error) {
	if !p.accept("USING") {
		return nil, p.failExpected("USING and the name of a model after GENERATE")
	}
	g = new(ast.FlowGenerate)
	if g.Model, err = p.plainName("model"); err != nil {
		return nil, err
	}
	if err := p.expect("MESSAGES"); err != nil {
		return nil, err
	}
	if g.Messages, err = p.queryInParens(); err != nil {
		return nil, err
	}
	if p.accept("TOOLS") {
		if err := p.generateTools(g); err != nil {
			return nil, err
		}
		if p.accept(wordLabel) {
			into := p.findKeyword(func(i int, word string) bool {
				return word == "INTO" || word == "SCHEMA" && p.kindAt(i+1) == String
			})
			if g.Label, err = p.textUpTo(into, "a value after LABEL"); err != nil {
				return nil, err
			}
		}
	}
	if p.accept("SCHEMA") {
		if g.Schema, err = p.answerSchema(); err != nil {
			return nil, err
		}
	}
	into := p.i
	if err := p.streamTarget(&g.Into, g, p.findOnError()); err != nil {
		return nil, err
	}
	if g.Approvals != nil && g.Parts == "" {
		return nil, p.at(into, fault.New(fault.InvalidSQL, "WITH APPROVAL needs a JSON column in which "+
			"the user sees the call; name it with INTO table.column PARTS column"))
	}
	if g.ContinueOnError = p.accept("ON", "ERROR"); g.ContinueOnError {
		if err := p.expect("CONTINUE"); err != nil {
			return nil, err
		}
	}
	return g, p.end()
}

// findOnError returns the index of ON ERROR, or the number of tokens.
func (p *parser) findOnError() int {
	return p.findKeyword(func(i int, word string) bool {
		return word == "ON" && i+1 < len(p.toks) && p.toks[i+1].Is(p.src, "ERROR")
	})
}

// answerSchema reads the string after SCHEMA.
func (p *parser) answerSchema() (string, error) {
	at := p.i
	text, err := p.text("a JSON schema in a string")
	var members map[string]json.RawMessage
	if err == nil && (json.Unmarshal([]byte(text), &members) != nil || members == nil) {
		err = p.at(at, fault.New(fault.InvalidParameter,
			`SCHEMA is not a valid JSON object; write a JSON schema, such as '{"type": "object"}'`))
	}
	return text, err
}

// partsColumn reads the name after PARTS.
func (p *parser) partsColumn(textColumn string) (string, error) {
	if p.is("WHERE") || p.kindAt(p.i+1) == Dot {
		return "", p.failExpected("a column name, without its table, after PARTS")
	}
	at := p.i
	name, err := p.name("a column name")
	if name = strings.ToLower(name); err == nil && name == textColumn {
		err = p.at(at, fault.New(fault.InvalidSQL,
			"column %s already gets the text; name a JSON column after PARTS", name))
	}
	return name, err
}

// generateTools reads (tool, ...) [ROUNDS n].
func (p *parser) generateTools(g *ast.FlowGenerate) error {
	err := p.eachInParens(func() error { return p.generateTool(g) })
	if err != nil {
		return err
	}
	if len(g.Tools) == 0 {
		return p.fail(fault.InvalidSQL, "TOOLS needs at least one procedure; name one, or omit it")
	}
	if g.Rounds = defaultToolRounds; !p.accept("ROUNDS") {
		return nil
	}
	g.Rounds, err = strconv.Atoi(p.peek().Text(p.src))
	if err != nil || g.Rounds < 1 || g.Rounds > maxToolRounds {
		return p.failExpected("a number of rounds from 1 to " + strconv.Itoa(maxToolRounds))
	}
	p.next()
	return nil
}

// generateTool reads [FLOW] [ns.]name [WITH APPROVAL [TIMEOUT 'duration']], and adds it to g.
func (p *parser) generateTool(g *ast.FlowGenerate) error {
	// A procedure or its namespace may be named flow.
	namesFlow := !p.endsArgument(p.i+1) && p.kindAt(p.i+1) != Dot && !p.is(wordFlow, wordWith) &&
		p.accept(wordFlow)
	at := p.i
	tool, err := p.procedureRef()
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(g.Tools, func(t ast.ProcedureRef) bool { return t.Name == tool.Name }):
		return p.at(at, fault.New(fault.InvalidParameter, "two tools are named %s, and the model "+
			"doesn't see namespaces; remove or rename one", tool.Name))
	case len(g.Tools) == maxTools:
		return p.at(at, fault.New(fault.InvalidParameter, "a step can have at most %d tools", maxTools))
	}
	if g.Tools = append(g.Tools, tool); namesFlow {
		g.FlowTools = append(g.FlowTools, tool.Name)
	}
	if !p.accept(wordWith) {
		return nil
	}
	if err := p.expect("APPROVAL"); err != nil {
		return err
	}
	if g.Approvals == nil {
		g.Approvals = make(map[string]time.Duration)
	}
	if g.Approvals[tool.Name] = defaultApprovalTimeout; p.accept("TIMEOUT") {
		g.Approvals[tool.Name], err = p.duration()
	}
	return err
}

// flowSignature reads (name type, ...) [COMMENT 'text'].
func (p *parser) flowSignature() (*ast.FlowSignature, error) {
	var declared ast.CreateProcedure
	err := p.eachInParens(func() error { return p.procedureParam(&declared) })
	s := &ast.FlowSignature{Params: declared.Params}
	if err == nil && p.accept("COMMENT") {
		s.Comment, err = p.text("a comment")
	}
	return s, err
}

// decideToolCall reads APPROVE TOOL CALL 'id' [SHOWN 'part'] or DENY TOOL CALL 'id'.
func (p *parser) decideToolCall(k Kind) (Kind, Node, error) {
	p.next()
	if err := p.expect("TOOL", wordCall); err != nil {
		return 0, nil, err
	}
	id, err := p.text("the id of an approval")
	if err != nil {
		return 0, nil, err
	}
	n := &ast.DecideToolCall{ID: id, Approve: k == ApproveToolCall}
	if n.Approve && p.accept("SHOWN") {
		part, err := p.text("the JSON of the call's part")
		if err != nil {
			return 0, nil, err
		}
		n.Shown = &part
	}
	return p.complete(k, n)
}
