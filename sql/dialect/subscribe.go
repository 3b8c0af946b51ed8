package dialect

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// The options of SUBSCRIBE.
const (
	optLastRows  = "last_rows"
	optFrom      = "from"
	optBatchSize = "batch_size"
	optPolicy    = "policy"
)

// subscribe reads SUBSCRIBE TO t [WHERE ...] | SELECT ... [OPTIONS (...)]. The
// query is cut out as text; compiling it judges the rest.
func (p *parser) subscribe() (Kind, Node, error) {
	p.next()
	p.accept("TO")
	start, end := p.i, len(p.toks)
	for i := start + 1; i < len(p.toks); i++ {
		if p.toks[i].Is(p.src, "OPTIONS") && i+1 < len(p.toks) && p.toks[i+1].Kind == LeftParen &&
			matching(p.toks, i+1) == len(p.toks)-1 {
			end = i
		}
	}
	n := &ast.Subscribe{}
	isQuery := p.is(wordSelect) || p.is(wordWith) || p.peek().Kind == LeftParen || p.atCall()
	if !isQuery {
		if _, err := p.name("a table or SELECT"); err != nil {
			return 0, nil, err
		}
		n.Query = "SELECT * FROM "
	}
	if start >= end {
		return 0, nil, p.failExpected("a table or SELECT")
	}
	n.Offset = int(p.toks[start].Start-p.toks[0].Start) - len(n.Query)
	n.Query += p.src[p.toks[start].Start:p.toks[end-1].End]
	if end == len(p.toks) {
		return Subscribe, n, nil
	}
	p.i = end + 1
	opts, err := p.options()
	if err != nil {
		return 0, nil, err
	}
	for _, o := range opts {
		if err := subscribeOption(&n.Options, o); err != nil {
			return 0, nil, p.at(o.at, err)
		}
	}
	return p.complete(Subscribe, n)
}

// atCall reports whether a CALL begins here, and not the name of a table that is named call.
func (p *parser) atCall() bool {
	if !p.is("CALL") || p.i+2 >= len(p.toks) || p.is("CALL", "WHERE") || p.is("CALL", "OPTIONS") {
		return false
	}
	after := p.toks[p.i+2]
	return after.Kind == Dot || after.Kind == LeftParen || after.Is(p.src, "USING")
}

func subscribeOption(opts *ast.SubscribeOptions, o option) error {
	var err error
	switch o.name {
	case optLastRows:
		opts.LastRows, err = count(o, 0)
	case optBatchSize:
		opts.BatchSize, err = count(o, 1)
	case optFrom:
		seq, bad := clock.ParseSeq(o.value)
		if bad != nil {
			return fault.New(fault.InvalidParameter,
				"option from must be a seq (an integer), not %q",
				fault.Excerpt(o.value, maxExcerpt))
		}
		opts.From = &seq
	case optPolicy:
		opts.Policy = strings.ToLower(o.value)
	default:
		return fault.New(fault.InvalidParameter, "unknown option %s; use %s",
			fault.Excerpt(o.name, maxExcerpt),
			strings.Join([]string{optLastRows, optFrom, optBatchSize, optPolicy}, ", "))
	}
	return err
}

func count(o option, least int) (*int, error) {
	n, err := strconv.ParseInt(o.value, 10, 32)
	if err != nil || int(n) < least {
		return nil, fault.New(fault.InvalidParameter,
			"option %s must be an integer of at least %d, not %q", o.name, least,
			fault.Excerpt(o.value, maxExcerpt))
	}
	c := int(n)
	return &c, nil
}
