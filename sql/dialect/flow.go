package dialect

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Words of flows.
const (
	wordFlow   = "FLOW"
	wordRun    = "RUN"
	wordReplay = "REPLAY"
	wordRetry  = "RETRY"
	wordCancel = "CANCEL"
	wordStep   = "STEP"
	wordWhen   = "WHEN"
	wordUntil  = "UNTIL"
	wordHTTP   = "HTTP"

	wordProgram = "PROGRAM"
)

// isFlow reports whether tokens begin CREATE [OR REPLACE] FLOW, in whose parentheses a semicolon
// stands between steps.
func isFlow(src string, toks []Token) bool {
	if len(toks) < 2 || !toks[0].Is(src, wordCreate) {
		return false
	}
	if toks[1].Is(src, "OR") && len(toks) > 3 {
		toks = toks[2:]
	}
	return toks[1].Is(src, wordFlow)
}

// flowRef consumes [ns.]name.
func (p *parser) flowRef() (r ast.FlowRef, err error) {
	if p.i+1 < len(p.toks) && p.toks[p.i+1].Kind == Dot {
		if r.Namespace, err = p.anyNamespace(); err != nil {
			return r, err
		}
		p.i++
	}
	r.Flow, err = p.name("a flow name")
	r.Flow = strings.ToLower(r.Flow)
	return r, err
}

// createFlow reads CREATE [OR REPLACE] FLOW f ON ... DO (...).
func (p *parser) createFlow(replace bool) (Kind, Node, error) {
	n := &ast.CreateFlow{Replace: replace, Text: p.src[p.toks[0].Start:p.toks[len(p.toks)-1].End]}
	var err error
	if n.FlowRef, err = p.flowRef(); err != nil {
		return 0, nil, err
	}
	if err := p.expect("ON"); err != nil {
		return 0, nil, err
	}
	if err := p.flowSource(&n.FlowSource); err != nil {
		return 0, nil, err
	}
	if p.accept(wordWhen) {
		if n.When, err = p.until("a condition", "DO", "AS"); err != nil {
			return 0, nil, err
		}
	}
	if p.accept("AS") {
		p.accept(wordUser)
		id, err := p.userID()
		if err != nil {
			return 0, nil, err
		}
		n.As = string(id)
	}
	if err := p.expect("DO"); err != nil {
		return 0, nil, err
	}
	if n.Steps, err = p.flowSteps(0); err != nil {
		return 0, nil, err
	}
	if p.accept(wordWith) {
		cron, err := p.flowOptions(&n.FlowOptions)
		if err != nil {
			return 0, nil, err
		}
		if cron != nil {
			return 0, nil, p.fail(fault.InvalidSQL,
				"option schedule is valid only in ALTER FLOW; use ON SCHEDULE 'cron' in CREATE "+
					"FLOW")
		}
	}
	return p.complete(CreateFlow, n)
}

// flowSource reads what a flow listens to.
func (p *parser) flowSource(s *ast.FlowSource) (err error) {
	switch {
	case p.accept("STREAM"):
		s.Stream = true
		s.Table, err = p.table(false)
		return err
	case p.accept("SCHEDULE"):
		if s.Cron, err = p.text("a cron expression, such as '0 3 * * *'"); err != nil {
			return err
		}
		if p.accept("TIME", "ZONE") {
			s.Zone, err = p.text("a time zone, such as 'Europe/Berlin'")
		}
		if err == nil && p.accept("FOR", "EACH") {
			s.Each, err = p.flowOwners()
		}
		return err
	case p.accept("ACTION"):
		s.Action, err = p.text("an action, such as 'backup'")
		return err
	case p.accept(wordRun):
		if s.Run = true; p.peek().Kind == LeftParen {
			s.Signature, err = p.flowSignature()
		}
		return err
	}
	for {
		switch word := p.word(); word {
		case "INSERT", "UPDATE", "DELETE":
			p.next()
			s.Ops = append(s.Ops, word)
		default:
			return p.failExpected("INSERT, UPDATE, DELETE, STREAM, SCHEDULE, ACTION or RUN")
		}
		if !p.acceptKind(Comma) && !p.accept("OR") {
			break
		}
	}
	if err := p.expect("OF"); err != nil {
		return err
	}
	s.Table, err = p.table(false)
	return err
}

// flowOwners reads USER | GROUP | OWNER [IN t].
func (p *parser) flowOwners() (o *ast.FlowOwners, err error) {
	word := p.word()
	if word != wordUser && word != "GROUP" && word != "OWNER" {
		return nil, p.failExpected("USER, GROUP or OWNER")
	}
	p.next()
	o = &ast.FlowOwners{Users: word != "GROUP", Groups: word != wordUser}
	if p.accept("IN") {
		o.In, err = p.table(false)
	}
	return o, err
}

// until consumes tokens up to one of some words outside of parentheses, and returns their text.
func (p *parser) until(what string, words ...string) (string, error) {
	first, depth := p.i, 0
	for ; p.i < len(p.toks); p.i++ {
		switch p.toks[p.i].Kind {
		case LeftParen:
			depth++
		case RightParen:
			depth--
		}
		if depth != 0 {
			continue
		}
		for _, w := range words {
			if p.is(w) {
				if p.i == first {
					return "", p.failExpected(what)
				}
				return p.src[p.toks[first].Start:p.toks[p.i-1].End], nil
			}
		}
	}
	return "", p.failExpected(words[0])
}

// parseSteps reads the steps of a flow or procedure. parse gets a parser for each step's tokens.
func parseSteps[S any](p *parser, of string, parse func(*parser) (S, error)) (
	steps []S, err error,
) {
	if p.peek().Kind != LeftParen {
		return nil, p.failExpected("a list of steps in parentheses")
	}
	end := matching(p.toks, p.i)
	if end < 0 || end >= len(p.toks) {
		return nil, p.failExpected("a closing parenthesis after the steps")
	}
	p.i++
	for p.i < end {
		if p.acceptKind(Semicolon) {
			continue
		}
		last, depth := p.i, 0
		for ; last < end; last++ {
			k := p.toks[last].Kind
			if k == LeftParen {
				depth++
			}
			if k == RightParen {
				depth--
			}
			if k == Semicolon && depth == 0 {
				break
			}
		}
		one := &parser{src: p.src, toks: p.toks[p.i:last]}
		step, err := parse(one)
		if err != nil {
			return nil, err
		}
		steps = append(steps, step)
		p.i = last
	}
	p.i = end + 1
	if len(steps) == 0 {
		return nil, p.fail(fault.InvalidSQL,
			"a %s needs at least one step, as in DO (INSERT ...)", of)
	}
	return steps, nil
}

func (p *parser) duration() (time.Duration, error) {
	at := p.i
	s, err := p.text("a duration, such as '10m'")
	if err != nil {
		return 0, err
	}
	d, err := units.ParseDuration(s)
	if err != nil || d <= 0 {
		return 0, p.at(at, fault.New(fault.InvalidParameter,
			"%q is not a valid duration; use a positive value such as '30s', '10m', '24h' or '7d'",
			fault.Excerpt(s, maxExcerpt)))
	}
	return d, nil
}

// secretPrefix begins the name of an option that is a secret.
const secretPrefix = "secret_"

// flowOptions reads (k = v, ...). It returns the schedule, for who may change that.
func (p *parser) flowOptions(o *ast.FlowOptions) (cron *string, err error) {
	all, err := p.options()
	if err != nil {
		return nil, err
	}
	for i := range all {
		g := &all[i]
		value := g.value
		if name, ok := strings.CutPrefix(g.name, secretPrefix); ok && name != "" {
			if o.Secrets == nil {
				o.Secrets = make(map[string]string)
			}
			o.Secrets[name] = value
			continue
		}
		number := func(most int) (*int, error) {
			n, err := strconv.Atoi(value)
			if err != nil || n < 0 || n > most {
				return nil, fault.New(fault.InvalidParameter,
					"option %s must be an integer from 0 to %d", g.name, most)
			}
			return &n, nil
		}
		length := func() (*time.Duration, error) {
			d, err := units.ParseDuration(value)
			if err != nil || d < 0 {
				return nil, fault.New(fault.InvalidParameter,
					"option %s must be a duration, such as '30s'", g.name)
			}
			return &d, nil
		}
		switch g.name {
		case "retries":
			o.Retries, err = number(1000)
		case "concurrency":
			o.Concurrency, err = number(1000)
		case "owner_concurrency":
			o.OwnerConcurrency, err = number(1000)
		case "overlap":
			switch rule := ast.Overlap(value); rule {
			case ast.OverlapSkip, ast.OverlapQueue, ast.OverlapAllow:
				o.Overlap = &rule
			default:
				err = fault.New(fault.InvalidParameter,
					"option overlap must be 'skip', 'queue' or 'allow'")
			}
		case "backoff":
			o.Backoff, err = length()
		case "timeout":
			o.Timeout, err = length()
		case "stream_interval":
			o.StreamInterval, err = length()
		case "start":
			o.Start = &value
		case "missed":
			if o.Missed = &value; value != "skip" && value != "run" {
				err = fault.New(fault.InvalidParameter, "option missed must be 'skip' or 'run'")
			}
		case "final":
			o.Final = &value
		case "rate":
			o.Rate = &value
		case "keep_texts":
			o.KeepTexts = new(strings.EqualFold(value, "true"))
			if !*o.KeepTexts && !strings.EqualFold(value, "false") {
				err = fault.New(fault.InvalidParameter, "option keep_texts must be true or false")
			}
		case "schedule":
			cron = &value
		default:
			err = fault.New(fault.InvalidSQL, "unknown flow option %s; the options are retries, "+
				"backoff, timeout, concurrency, owner_concurrency, start, missed, overlap, "+
				"final, rate, keep_texts, stream_interval, schedule and secret_...",
				fault.Excerpt(g.name, maxExcerpt))
		}
		if err != nil {
			return nil, p.at(g.at, err)
		}
	}
	return cron, nil
}

func (p *parser) alterFlow() (Kind, Node, error) {
	n := &ast.AlterFlow{}
	var err error
	if n.FlowRef, err = p.flowRef(); err != nil {
		return 0, nil, err
	}
	yes, no := true, false
	switch {
	case p.accept("PAUSE"):
		n.Pause = &yes
	case p.accept("RESUME"):
		n.Pause = &no
	case p.accept(wordSet):
		if n.Cron, err = p.flowOptions(&n.Set); err != nil {
			return 0, nil, err
		}
	default:
		return 0, nil, p.failExpected("PAUSE, RESUME or SET")
	}
	return p.complete(AlterFlow, n)
}

func (p *parser) dropFlow() (Kind, Node, error) {
	n := &ast.DropFlow{IfExists: p.ifExists()}
	var err error
	if n.FlowRef, err = p.flowRef(); err != nil {
		return 0, nil, err
	}
	return p.complete(DropFlow, n)
}

// runFlow reads RUN FLOW f [WITH (name = value, ...)].
func (p *parser) runFlow() (Kind, Node, error) {
	n, err := p.runOf()
	if err != nil {
		return 0, nil, err
	}
	return p.complete(RunFlow, n)
}

func (p *parser) runOf() (n *ast.RunFlow, err error) {
	n = new(ast.RunFlow)
	if err := p.expect(wordRun, wordFlow); err != nil {
		return nil, err
	}
	if n.FlowRef, err = p.flowRef(); err != nil || !p.accept(wordWith) {
		return n, errors.Join(err, p.end())
	}
	if err := p.expectKind(LeftParen); err != nil {
		return nil, err
	}
	var args []string
	for {
		name, err := p.name("an argument name")
		if err != nil {
			return nil, err
		}
		if !p.acceptOperator("=") {
			return nil, p.failExpected("=")
		}
		value, err := p.argument()
		if err != nil {
			return nil, err
		}
		args = append(args, value+" AS `"+strings.ToLower(strings.ReplaceAll(name, "`", "``"))+"`")
		if !p.acceptKind(Comma) {
			break
		}
	}
	n.Args = strings.Join(args, ", ")
	if err := p.expectKind(RightParen); err != nil {
		return nil, err
	}
	return n, p.end()
}

// argument consumes a value up to the comma or parenthesis behind it, and returns its text.
func (p *parser) argument() (string, error) {
	first, depth := p.i, 0
	for ; p.i < len(p.toks); p.i++ {
		switch p.toks[p.i].Kind {
		case LeftParen:
			depth++
		case RightParen, Comma:
			if depth == 0 {
				if p.i == first {
					return "", p.failExpected("a value")
				}
				return p.src[p.toks[first].Start:p.toks[p.i-1].End], nil
			}
			if p.toks[p.i].Kind == RightParen {
				depth--
			}
		}
	}
	return "", p.failExpected(")")
}

// replayFlow reads REPLAY FLOW f FROM seq | 'earliest' | 'now'.
func (p *parser) replayFlow() (Kind, Node, error) {
	p.next()
	if err := p.expect(wordFlow); err != nil {
		return 0, nil, err
	}
	r, err := p.flowRef()
	if err == nil {
		err = p.expect("FROM")
	}
	if err != nil {
		return 0, nil, err
	}
	n := &ast.ReplayFlow{FlowRef: r}
	if p.peek().Kind == Number {
		n.From = p.next().Text(p.src)
	} else if n.From, err = p.text("a seq, 'earliest' or 'now'"); err != nil {
		return 0, nil, err
	}
	return p.complete(ReplayFlow, n)
}

// runID reads FLOW RUN 'id'.
func (p *parser) runID() (string, error) {
	if err := p.expect(wordFlow, wordRun); err != nil {
		return "", err
	}
	return p.text("a run id")
}

// retry reads RETRY FLOW f | FLOW RUN 'id' [CURRENT VERSION], or RETRY TOPIC t.
func (p *parser) retry() (Kind, Node, error) {
	p.next()
	if p.accept(wordTopic) {
		return p.retryTopic()
	}
	if err := p.expect(wordFlow); err != nil {
		return 0, nil, err
	}
	if p.is(wordRun) && (p.i+1 == len(p.toks) || p.toks[p.i+1].Kind != Dot) {
		p.next()
		id, err := p.text("a run id")
		if err != nil {
			return 0, nil, err
		}
		return p.complete(RetryFlowRun,
			&ast.RetryFlowRun{ID: id, CurrentVersion: p.accept("CURRENT", "VERSION")})
	}
	ref, err := p.flowRef()
	if err != nil {
		return 0, nil, err
	}
	return p.complete(RetryFlow,
		&ast.RetryFlow{FlowRef: ref, CurrentVersion: p.accept("CURRENT", "VERSION")})
}

// cancelFlowRun reads CANCEL FLOW RUN 'id'.
func (p *parser) cancelFlowRun() (Kind, Node, error) {
	p.next()
	id, err := p.runID()
	if err != nil {
		return 0, nil, err
	}
	return p.complete(CancelFlowRun, &ast.CancelFlowRun{ID: id})
}

// showFlowRuns reads RUNS [FOR f].
func (p *parser) showFlowRuns() (Kind, Node, error) {
	if err := p.expect("RUNS"); err != nil {
		return 0, nil, err
	}
	n := &ast.ShowFlowRuns{}
	if p.accept("FOR") {
		var err error
		if n.FlowRef, err = p.flowRef(); err != nil {
			return 0, nil, err
		}
	}
	return p.complete(ShowFlowRuns, n)
}
