package scan

import (
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Search is a word search in one execution. It searches each owner's rows on first use, and keeps
// the scores until the execution ends. It reports errors to the frame.
type Search struct {
	frame  *expr.Frame
	source *Source
	match  expr.Match
	text   string
	query  *textsearch.Query   // nil if it is invalid
	owners map[string]*matches // by the column _owner, or "" if the table has none
	key    []byte
	next   *Search // of the same source

	bestFirst bool // a scan reads the matches in the order of their scores
}

// Search returns the search for a call of MATCH on the source.
func (s *Source) Search(f *expr.Frame, m *expr.Match, text string) *Search {
	for known := s.searches; known != nil; known = known.next {
		if known.match == *m && known.text == text {
			return known
		}
	}
	search := &Search{frame: f, source: s, match: *m, text: text, owners: map[string]*matches{}}
	search.next, s.searches = s.searches, search
	analyzer, err := textsearch.ForVersion(m.Index.Language, m.Index.Tokenizer)
	meter := func(int) bool { return f.Poll() }
	switch {
	case err != nil:
	case m.Boolean:
		search.query, err = analyzer.Metered(meter).Boolean(text)
	case m.Prefix:
		search.query = analyzer.Metered(meter).Typeahead(text)
	default:
		search.query = analyzer.Metered(meter).Natural(text)
	}
	f.Fail(err)
	return search
}

// Score returns the score of the row with the given _owner, if the table has that column, and
// primary key. A row that an outer join left out has the score 0.
func (s *Search) Score(row []value.Value) float64 {
	if slices.ContainsFunc(row, value.Value.IsNull) {
		return 0
	}
	owner, def := "", s.source.Table.Stored()
	if s.source.Table.Def.Bare != nil {
		owner, row = row[0].Str(), row[1:]
	}
	s.key = s.key[:0]
	for i, position := range def.PrimaryKey {
		s.key = def.Columns[position].Type.AppendKey(s.key, row[i])
	}
	rows := s.of(owner, nil)
	found := rows.find(s.key)
	if rows.unfinished != nil && (found == nil || found.last != ignored) {
		rows.scoreMore(true)
		found = rows.find(s.key)
	}
	if found != nil {
		return found.score
	}
	return 0
}

// of returns the matches among an owner's rows. local is the owner's source, if the caller has it.
func (s *Search) of(owner string, local *Source) *matches {
	found := s.owners[owner]
	if found != nil {
		return found
	}
	found = &matches{}
	s.owners[owner] = found
	if s.query == nil || len(s.query.Terms) == 0 || !s.frame.Grow(matchBytes+len(owner)) {
		return found
	}
	if local == nil {
		local = s.localSource(owner)
	}
	c := newCollector(s, found)
	var err error
	if local != nil {
		err = c.search(local)
	} else if s.source.others != nil {
		err = s.searchOther(c, owner)
	}
	if s.frame.Fail(err); found.unfinished == nil {
		c.release()
	}
	return found
}

// localSource returns the open source of an owner, or nil.
func (s *Search) localSource(owner string) *Source {
	if s.source.Table.Def.Bare == nil && s.source.others == nil {
		return s.source
	}
	for _, group := range s.source.Groups {
		if group.Owner.Shown() == owner {
			return group
		}
	}
	return nil
}

// searchOther searches an owner that is opened during the scan. The index of another node is out of
// reach, so the rows that are stored there are all fetched and analyzed.
func (s *Search) searchOther(c *collector, owner string) error {
	f, source := s.frame, s.source
	if owner == "" {
		owner = source.Owner.Shown()
	}
	q := &result.OwnerScan{Only: []string{owner}, Spans: []table.Span{{}},
		Columns: slices.Clone(s.match.Index.Columns)}
	for _, position := range c.def.PrimaryKey {
		if id := c.def.Columns[position].ID; !slices.Contains(q.Columns, id) {
			q.Columns = append(q.Columns, id)
		}
	}
	for next := source.others.Scan(q); f.Poll(); {
		rows, ok, err := next(f.Ctx)
		switch {
		case err != nil:
			return err
		case !ok:
			return c.score(nil)
		case rows.Owner.Shown() != owner:
		case rows.Records == nil:
			local := &Source{Table: source.Table, Owner: rows.Owner, env: source.env}
			if err := local.openStore(); err != nil {
				return err
			}
			return c.search(local)
		default:
			for _, rec := range rows.Records {
				if !rec.Deleted && c.decode(rec) {
					c.addUnindexed(c.def.KeyOf(c.values))
				}
			}
		}
	}
	return nil
}

// closeWith closes an iterator, and adds its error to *err.
func closeWith(err *error, it interface{ Close() error }) { *err = errors.Join(*err, it.Close()) }
