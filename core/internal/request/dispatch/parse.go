package dispatch

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// parse returns the statements of a request. Those of an atomic batch stand between a
// BEGIN and a COMMIT.
func (m *Manager) parse(req *Request) ([]dialect.Statement, error) {
	if req.parsed != nil {
		return []dialect.Statement{*req.parsed}, nil
	}
	if len(req.Batch) == 0 {
		if req.Atomic {
			return nil, fault.New(fault.InvalidParameter,
				"atomic requires a list of statements; to run an SQL script atomically, put "+
					"BEGIN and COMMIT around it")
		}
		q := Query{req.SQL, req.Params}
		stmts, err := m.ParseQuery(&q, req.MySQL != nil)
		req.Params = q.Params // so that no hash of a password is stored with the request
		return stmts, err
	}
	if req.SQL != "" || len(req.Params) > 0 {
		return nil, fault.New(fault.InvalidParameter, "a request can't have both sql or params "+
			"and a list of statements; put each statement and its params in the list")
	}
	limits := m.Limits.WithDefaults()
	if len(req.Batch) > limits.MaxStatements {
		return nil, fault.New(fault.PayloadTooLarge, "the request has %d statements, but the "+
			"limit is %d (limits.statements); split it into several requests",
			len(req.Batch), limits.MaxStatements)
	}
	stmts, size := make([]dialect.Statement, 0, len(req.Batch)+2), 0
	req.Batch = slices.Clone(req.Batch) // the caller's stays as it is
	add := func(q *Query) error {
		sent := q.SQL
		list, err := m.ParseQuery(q, req.MySQL != nil)
		if len(list) > 0 && m.Row(list[0].Kind).Secret {
			q.SQL = sent // a COMMIT is identified by a hash of all texts
		}
		if err == nil && len(list) != 1 {
			err = fault.New(fault.InvalidParameter,
				"an entry in the list has %d statements; each entry must have exactly one",
				len(list))
		}
		stmts = append(stmts, list...)
		return err
	}
	if req.Atomic {
		if err := add(&Query{SQL: "BEGIN"}); err != nil {
			return nil, err
		}
	}
	for i := range req.Batch {
		if size += len(req.Batch[i].SQL); size > limits.MaxBytes {
			return nil, fault.New(fault.PayloadTooLarge,
				"the statements are larger than %d bytes in total (limits.sql_size); split "+
					"them into several requests", limits.MaxBytes).At(i+1, 0)
		}
		if err := add(&req.Batch[i]); err != nil {
			e := fault.From(err)
			return nil, e.At(i+1, e.Position)
		}
		if req.Atomic && stmts[len(stmts)-1].Kind.Info().Class == dialect.Transaction {
			return nil, fault.New(fault.InvalidParameter,
				"an atomic request is already one transaction; remove %s",
				stmts[len(stmts)-1].Kind).At(i+1, 0)
		}
	}
	if req.Atomic {
		if err := add(&Query{SQL: "COMMIT"}); err != nil {
			return nil, err
		}
	}
	return stmts, nil
}

// ParseQuery returns the statements of q. If the parser needs the values of parameters, q becomes
// the statement with those as literals, and keeps only the other parameters.
func (m *Manager) ParseQuery(q *Query, mysql bool) ([]dialect.Statement, error) {
	parseCached, parse := m.Plans.Parse, dialect.Parse
	if mysql {
		parseCached, parse = m.Plans.ParseMySQL, dialect.ParseMySQL
	}
	list, refused := parseCached(q.SQL)
	if len(q.Params) == 0 || refused == nil && (len(list) != 1 || !list[0].NeedsLiterals()) {
		return list, refused
	}
	text, limits := q.SQL, m.Limits
	if mysql {
		text = dialect.MySQLSyntax{}.Normalize(text)
		limits = m.normalizedLimits(text)
	}
	in, err := dialect.InlineParams(text, q.Params, limits)
	if err != nil || !in.Changed {
		return list, cmp.Or(err, refused)
	}
	*q = Query{in.Text, in.Params}
	list, err = parse(in.Text, m.Limits)
	if fault.Is(err, fault.InvalidSQL) && fault.Is(refused, fault.Unsupported) &&
		fault.From(err).Position == fault.From(refused).Position+len(" ") {
		return nil, refused // no string can stand there either
	}
	return list, err
}

// Statements parses the request under the default limits, for code that needs to know what a
// request does without running it.
func (req *Request) Statements() (all []dialect.Statement, err error) {
	queries := req.Batch
	if len(queries) == 0 {
		queries = []Query{{req.SQL, req.Params}}
	}
	for _, q := range queries {
		in := dialect.Inlined{Text: q.SQL}
		if len(q.Params) > 0 {
			if in, err = dialect.InlineParams(q.SQL, q.Params, dialect.Limits{}); err != nil {
				return all, err
			}
		}
		list, err := dialect.Parse(in.Text, dialect.Limits{})
		if all = append(all, list...); err != nil {
			return all, err
		}
	}
	return all, nil
}
