package oracle_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/tests/sql/oracle"
	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

// tier is where the rows of a phase are.
type tier string

const (
	hot   tier = "hot"
	cold  tier = "cold"
	mixed tier = "mixed"
)

// phases lists the phases of a round. Each starts with new rows.
var phases = []tier{hot, hot, hot, cold, mixed, mixed}

const (
	variants        = 3 // how often a query runs, each time with other literals
	writesPerFollow = 6 // after which a live query is replaced
	shrinkAttempts  = 400
)

// round runs the statements for one schema. It depends only on the seed and its number.
type round struct {
	*campaign
	number int
	random *rand.Rand
	gen    *oracle.Generator
	own    *kalam
	ref    *reference // nil if queries are only compared with themselves

	tier          tier
	onDisk        bool
	inTransaction bool
	followers     []*follower
	writes        []string // of the open transaction
}

func (c *campaign) runRound(ctx context.Context, number int) (err error) {
	r := &round{campaign: c, number: number, random: rand.New(rand.NewPCG(c.seed, uint64(number))), onDisk: number%2 == 1}
	r.gen = oracle.New(r.random, c.server != nil && c.server.isMariaDB)
	dir := ""
	if r.onDisk {
		if dir, err = os.MkdirTemp("", "oracle"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	if r.own, err = openKalam(dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.own.close()) }()
	if c.server != nil {
		if r.ref, err = c.server.open(ctx, number); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, r.ref.close(ctx)) }()
	}
	if err := r.createTables(ctx); err != nil {
		return err
	}
	for _, r.tier = range phases {
		if err := r.runPhase(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *round) createTables(ctx context.Context) error {
	for _, ns := range []ident.NamespaceID{indexed, plain} {
		statements := []string{"CREATE NAMESPACE " + string(ns)}
		for _, t := range r.gen.Tables {
			if statements = append(statements, t.Create()); ns == indexed {
				statements = append(statements, t.Indexes...)
			}
		}
		for i, statement := range statements {
			err := r.own.define(ctx, ns, statement)
			if r.ref != nil && ns == indexed && i > 0 {
				err = errors.Join(err, r.ref.exec(ctx, statement).err)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", statement, err)
			}
		}
	}
	return nil
}

// errDiverged ends a phase in which the databases may no longer have the same rows. The difference has been reported.
var errDiverged = errors.New("the tables differ")

func (r *round) runPhase(ctx context.Context) error {
	err := r.load(ctx)
	for done := 0; err == nil && done < r.phaseLength && !r.finished(); {
		switch roll := r.random.IntN(100); {
		case r.inTransaction && roll < 10:
			err = r.endTransaction(ctx, roll < 7)
		case !r.inTransaction && roll < 3:
			r.inTransaction, err = true, r.onBoth(ctx, "BEGIN")
		case r.tier != cold && roll >= 70:
			r.statements.Add(1)
			done++
			err = r.write(ctx, r.gen.Write())
		default:
			done += variants
			err = r.query(ctx, r.gen.Query())
		}
	}
	for _, f := range r.followers {
		f.close()
	}
	if r.followers = nil; errors.Is(err, errDiverged) {
		err = nil
	}
	return errors.Join(err, r.endTransaction(ctx, false))
}

// load replaces the rows of all tables.
func (r *round) load(ctx context.Context) error {
	for _, t := range r.gen.Tables {
		if err := r.write(ctx, oracle.Clear(t)); err != nil {
			return err
		}
		if r.random.IntN(20) == 0 {
			continue
		}
		for half := range 2 {
			if err := r.write(ctx, r.gen.Fill(t, 2+r.random.IntN(5))); err != nil {
				return err
			}
			if r.tier == mixed && half == 0 || r.tier == cold && (half == 1 || r.random.IntN(3) == 0) {
				if _, err := r.own.db.Flush(ctx, indexed, ident.TableName(t.Name), alice.Caller); err != nil {
					return fmt.Errorf("flush %s: %w", t.Name, err)
				}
			}
		}
	}
	return nil
}

func (r *round) onBoth(ctx context.Context, statement string) error {
	err := r.own.exec(ctx, indexed, statement).err
	if r.ref != nil {
		err = errors.Join(err, r.ref.exec(ctx, statement).err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", statement, err)
	}
	return nil
}

func (r *round) endTransaction(ctx context.Context, commit bool) error {
	if !r.inTransaction {
		return nil
	}
	statement := "ROLLBACK"
	if commit {
		statement = "COMMIT"
	}
	if err := r.onBoth(ctx, statement); err != nil {
		return err
	}
	r.inTransaction = false
	r.checkFollowers(ctx, strings.Join(append(r.writes, statement), "; "))
	r.writes = nil
	return nil
}

func (r *round) query(ctx context.Context, s *oracle.Statement) error {
	for variant := range variants {
		if variant > 0 {
			r.gen.Vary(s)
		}
		r.statements.Add(1)
		got := r.own.run(ctx, indexed, s, oracle.Whole)
		checks := []check{r.withoutIndexes}
		if r.ref != nil {
			checks = []check{r.withReference, r.withoutIndexes}
		} else if got.err != nil {
			r.count(ownErrors, s, got.err)
		}
		if variant == 0 && s.Splits {
			checks = append(checks, r.withParts)
		}
		for _, check := range checks {
			d, err := check(ctx, s, got)
			if err != nil {
				return err
			}
			if d != nil {
				return r.shrinkAndReport(ctx, s, d, check)
			}
		}
	}
	r.startFollower(ctx, s)
	return nil
}

// check compares got, the answer to s, with another answer. It returns nil if they agree.
type check func(ctx context.Context, s *oracle.Statement, got answer) (*difference, error)

func (r *round) withReference(ctx context.Context, s *oracle.Statement, got answer) (*difference, error) {
	want := r.ref.query(ctx, s.ReferenceSQL(true))
	if want.err != nil {
		return nil, r.referenceFailed(s, want.err)
	}
	if sameRows(got, want, s.Ordered) {
		return nil, nil
	}
	if got.err == nil {
		opinions, err := r.ref.secondOpinions(ctx, s)
		if err != nil {
			return nil, fmt.Errorf("after %s: %w", s.ReferenceSQL(false), err)
		}
		if slices.ContainsFunc(opinions, func(a answer) bool { return sameRows(got, a, s.Ordered) }) {
			r.count(contradictions, s, nil)
			return nil, nil
		}
	}
	return &difference{check: theReference, got: got, want: want}, nil
}

// referenceFailed counts an error of the reference. It returns an error only if the server is lost.
func (r *round) referenceFailed(s *oracle.Statement, err error) error {
	switch number := mariadb.ErrorNumber(err); {
	case number == 0:
		return fmt.Errorf("%s: %w", s.ReferenceSQL(true), err)
	case oracle.Inconclusive(number):
		r.count(inconclusive, s, err)
	default:
		r.count(invalid, s, err)
	}
	return nil
}

func (r *round) withoutIndexes(ctx context.Context, s *oracle.Statement, got answer) (*difference, error) {
	want := r.own.run(ctx, plain, s, oracle.Whole)
	if sameRows(got, want, s.Ordered) || got.err != nil && want.err != nil {
		return nil, nil
	}
	return &difference{check: "hot rows without indexes", got: got, want: want}, nil
}

func (r *round) withParts(ctx context.Context, s *oracle.Statement, got answer) (*difference, error) {
	if got.err != nil {
		return nil, nil
	}
	var parts answer
	for _, part := range []oracle.Part{oracle.True, oracle.False, oracle.Unknown} {
		a := r.own.run(ctx, indexed, s, part)
		parts.rows, parts.err = append(parts.rows, a.rows...), a.err
		if a.err != nil {
			break
		}
	}
	if sameRows(got, parts, false) {
		return nil, nil
	}
	text, params := s.SQL(oracle.True)
	return &difference{check: "the sum of its parts", got: got, want: parts, note: "true part: " + withParams(text, params)}, nil
}

func (r *round) shrinkAndReport(ctx context.Context, s *oracle.Statement, d *difference, check check) (err error) {
	// The candidates don't count as statements of the campaign.
	campaign, cause := r.campaign, d.cause()
	r.campaign = newCampaign()
	s.Shrink(shrinkAttempts, func() bool {
		if err != nil {
			return false
		}
		var smaller *difference
		smaller, err = check(ctx, s, r.own.run(ctx, indexed, s, oracle.Whole))
		if smaller == nil || smaller.cause() != cause {
			return false
		}
		d = smaller
		return true
	})
	if r.campaign = campaign; err != nil {
		return err
	}
	// The witness has no say about expressions, where MariaDB differs from MySQL on purpose.
	query := s.ReferenceSQL(true)
	if r.witness != nil && cause == theReference && needsPlanning.MatchString(query) {
		a, err := r.witness.replay(ctx, r.number, r.dump(ctx, query, false), query)
		if err != nil {
			return err
		}
		if sameRows(d.got, a, s.Ordered) {
			r.count(outvoted, s, nil)
			return nil
		}
	}
	r.report(ctx, s, d)
	return nil
}

var needsPlanning = regexp.MustCompile(`JOIN|GROUP BY|OVER \(|.SELECT`)

// write runs s everywhere, and compares its outcome and the tables that it may have changed.
func (r *round) write(ctx context.Context, s *oracle.Statement) error {
	tables := make([]answer, len(s.Writes))
	var want answer
	if r.ref != nil {
		want = r.ref.exec(ctx, s.ReferenceSQL(true))
		const duplicateKey, nullValue = 1062, 1048
		number := mariadb.ErrorNumber(want.err)
		if want.err != nil && number != nullValue && (number != duplicateKey || strings.HasPrefix(s.ReferenceSQL(true), "REPLACE")) {
			return r.referenceFailed(s, want.err)
		}
	}
	got := r.own.run(ctx, indexed, s, oracle.Whole)
	switch {
	case r.ref == nil && got.err != nil && !fault.Is(got.err, fault.DuplicateKey):
		r.count(ownErrors, s, got.err)
	case r.ref != nil && ((got.err == nil) != (want.err == nil) || got.err == nil && s.Counts && got.affected != want.affected):
		r.report(ctx, s, &difference{check: theReference, got: got, want: want})
		return errDiverged
	}
	if got.err != nil && r.inTransaction {
		return r.endTransaction(ctx, false)
	}
	for i, t := range s.Writes {
		tables[i] = r.own.run(ctx, indexed, oracle.Scan(t), oracle.Whole)
		if r.ref == nil {
			continue
		}
		if want := r.ref.query(ctx, oracle.Scan(t).ReferenceSQL(true)); !sameRows(tables[i], want, false) {
			r.report(ctx, s, &difference{check: "the reference's table", got: tables[i], want: want, note: "rows of " + t.Name})
			return errDiverged
		}
	}
	if got.err != nil {
		return nil
	}
	if err := r.mirror(ctx, s, tables); err != nil {
		return err
	}
	if text := withParams(s.SQL(oracle.Whole)); r.inTransaction {
		r.writes = append(r.writes, text)
	} else {
		r.checkFollowers(ctx, text)
	}
	return nil
}

// mirror applies a write to the tables without indexes, which must then have the rows in tables. If a unique index may have
// affected the write, it copies the rows instead.
func (r *round) mirror(ctx context.Context, s *oracle.Statement, tables []answer) error {
	var err error
	if slices.ContainsFunc(s.Writes, func(t *oracle.Table) bool { return t.HasUnique }) {
		for _, t := range s.Writes {
			err = errors.Join(err, r.own.run(ctx, plain, oracle.Clear(t), oracle.Whole).err,
				r.own.exec(ctx, plain, fmt.Sprintf("INSERT INTO %s SELECT * FROM %s.%[1]s", t.Name, indexed)).err)
		}
	} else {
		err = r.own.run(ctx, plain, s, oracle.Whole).err
	}
	for i, t := range s.Writes {
		want := answer{err: err}
		if err == nil {
			want = r.own.run(ctx, plain, oracle.Scan(t), oracle.Whole)
		}
		if !sameRows(tables[i], want, false) {
			r.report(ctx, s, &difference{check: "the table without indexes", got: tables[i], want: want,
				note: "rows of " + t.Name + "; the rows below may be those after the write"})
			return errDiverged
		}
	}
	return nil
}

// startFollower opens s as a live query, if there is room for another.
func (r *round) startFollower(ctx context.Context, s *oracle.Statement) {
	if r.inTransaction || len(r.followers) >= r.maxFollowers {
		return
	}
	f, err := r.own.follow(ctx, s)
	if err != nil {
		if fault.Is(err, fault.LiveUnsupportedQuery) || r.own.run(ctx, indexed, s, oracle.Whole).err != nil {
			r.count(notLive, s, err)
		} else {
			r.report(ctx, s, &difference{check: "its live query", want: answer{err: err}})
		}
		return
	}
	r.count(followed, s, nil)
	if r.checkFollower(ctx, f) && r.tier != cold && f.hasDistinctNames() {
		r.followers = append(r.followers, f)
	} else {
		f.close()
	}
}

// checkFollowers checks all live queries after a commit, and closes those that have seen enough.
func (r *round) checkFollowers(ctx context.Context, write string) {
	r.followers = slices.DeleteFunc(r.followers, func(f *follower) bool {
		if f.writes = append(f.writes, write); r.checkFollower(ctx, f) && len(f.writes) < writesPerFollow {
			return false
		}
		f.close()
		return true
	})
}

// checkFollower compares a live query with its SELECT, and reports whether it can go on.
func (r *round) checkFollower(ctx context.Context, f *follower) bool {
	got, want := r.own.run(ctx, indexed, f.statement, oracle.Whole), f.catchUp(ctx)
	if got.err != nil {
		return false
	}
	if sameRows(got, want, f.statement.Ordered) {
		return true
	}
	note := "in its snapshot"
	if len(f.writes) > 0 {
		note = "after these writes, which the rows below include:\n  " + strings.Join(f.writes, ";\n  ")
	}
	r.report(ctx, f.statement, &difference{check: "its live query", got: got, want: want, note: note})
	return false
}
