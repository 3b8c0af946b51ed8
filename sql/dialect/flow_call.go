package dialect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// flowCall reads METHOD url [HEADERS (...)] [BODY value] [ACCEPT (...)] [STREAM ...].
func (p *parser) flowCall() (c *ast.FlowCall, err error) {
	c = &ast.FlowCall{Headers: make(map[string]string)}
	switch c.Method = p.word(); c.Method {
	case "GET", "POST", "PUT", "PATCH", "DELETE":
		p.next()
	default:
		return nil, p.failExpected("GET, POST, PUT, PATCH or DELETE")
	}
	if err = p.callURL(c); err == nil && p.accept("HEADERS") {
		err = p.callHeaders(c)
	}
	if err == nil && p.accept("BODY") {
		c.Body, err = p.textUpTo(p.findKeyword(func(i int, word string) bool {
			return word == "ACCEPT" && p.kindAt(i+1) == LeftParen ||
				word == "STREAM" && p.kindAt(i+1) == String
		}), "a value")
	}
	if err == nil && p.accept("ACCEPT") {
		c.Accept, err = p.callStatuses()
	}
	if err == nil && p.accept("STREAM") {
		c.Stream, err = p.callStream()
	}
	if err != nil {
		return nil, err
	}
	return c, p.end()
}

// callURL reads 'url' or CONCAT('beginning', value, ...).
func (p *parser) callURL(c *ast.FlowCall) (err error) {
	concat := p.is("CONCAT") && p.kindAt(p.i+1) == LeftParen
	if concat {
		p.i += 2
	}
	if p.peek().Kind != String || p.kindAt(p.i+1) == Operator {
		return p.fail(fault.InvalidSQL, "the URL of an HTTP step must be a string, or CONCAT with a "+
			"string that has the host, as in CONCAT('https://example.com/users/', NEW.id)")
	}
	if c.URL = UnquoteString(p.next().Text(p.src)); !concat {
		return nil
	}
	for p.acceptKind(Comma) {
		var part ast.URLPart
		if p.peek().Kind == String && p.endsArgument(p.i+1) {
			part.Text = UnquoteString(p.next().Text(p.src))
		} else if part.Value, err = p.argument(); err != nil {
			return err
		}
		c.URLRest = append(c.URLRest, part)
	}
	return p.expectKind(RightParen)
}

func (p *parser) endsArgument(i int) bool {
	return p.kindAt(i) == Comma || p.kindAt(i) == RightParen
}

// callHeaders reads (name = value, ...). A single string, number or word is a constant.
func (p *parser) callHeaders(c *ast.FlowCall) error {
	if err := p.expectKind(LeftParen); err != nil || p.acceptKind(RightParen) {
		return err
	}
	var seen []option
	for {
		o := option{at: p.i}
		name, err := p.name("a header name")
		if err != nil {
			return err
		}
		o.name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
		if err := p.addOption(&seen, o); err != nil {
			return err
		}
		if !p.acceptOperator("=") {
			return p.failExpected("=")
		}
		if err := p.callHeader(c, o.name); err != nil {
			return err
		}
		if !p.acceptKind(Comma) {
			return p.expectKind(RightParen)
		}
	}
}

func (p *parser) callHeader(c *ast.FlowCall, name string) (err error) {
	start := p.i
	if text, err := p.optionValue(); err == nil && p.endsArgument(p.i) {
		c.Headers[name] = text
		return nil
	}
	if p.i = start; c.ComputedHeaders == nil {
		c.ComputedHeaders = make(map[string]string)
	}
	c.ComputedHeaders[name], err = p.argument()
	return err
}

// callStatuses reads (status, ...).
func (p *parser) callStatuses() (statuses []int, err error) {
	if err := p.expectKind(LeftParen); err != nil {
		return nil, err
	}
	for {
		status, err := strconv.Atoi(p.peek().Text(p.src))
		if err != nil || status < 200 || status > 599 {
			return nil, p.failExpected("an HTTP status from 200 to 599")
		}
		if p.next(); !slices.Contains(statuses, status) {
			statuses = append(statuses, status)
		}
		if !p.acceptKind(Comma) {
			return statuses, p.expectKind(RightParen)
		}
	}
}

// callStream reads 'path' INTO [ns.]t.column WHERE condition.
func (p *parser) callStream() (s *ast.FlowStream, err error) {
	s = new(ast.FlowStream)
	if s.Path, err = p.text("a JSON path, such as '$.choices[0].delta.content'"); err != nil {
		return nil, err
	}
	if at := p.findOnError(); at < len(p.toks) {
		return nil, p.at(at, fault.New(fault.InvalidSQL,
			"only GENERATE takes ON ERROR; to continue after an HTTP status, list it in ACCEPT"))
	}
	return s, p.streamTarget(s, nil, len(p.toks))
}

// streamTarget reads INTO [ns.]t.column WHERE condition, up to the token with index end. Unless
// g is nil, PARTS column may precede WHERE.
func (p *parser) streamTarget(s *ast.FlowStream, g *ast.FlowGenerate, end int) (err error) {
	if err := p.expect("INTO"); err != nil {
		return err
	}
	after := p.findKeyword(func(_ int, word string) bool {
		return word == "WHERE" || word == wordParts
	})
	if after < p.i+3 || p.kindAt(after-2) != Dot {
		return p.failExpected("table.column WHERE condition")
	}
	table := &parser{src: p.src, toks: p.toks[p.i : after-2]}
	if s.Table, err = table.table(false); err != nil {
		return err
	}
	if err := table.end(); err != nil {
		return err
	}
	p.i = after - 1
	if s.Column, err = p.name("a column name"); err != nil {
		return err
	}
	s.Column = strings.ToLower(s.Column)
	if g != nil && p.accept(wordParts) {
		if g.Parts, err = p.partsColumn(s.Column); err != nil {
			return err
		}
		g.Reasoning = p.accept(wordWith, "REASONING")
	}
	if err := p.expect("WHERE"); err != nil {
		return err
	}
	s.Where, err = p.textUpTo(end, "a condition that selects one row")
	return err
}
