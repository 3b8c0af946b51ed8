package scan

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// analyzedRow is an unindexed row that has a term of the query.
type analyzedRow struct {
	position int32
	document textsearch.Document
}

// Estimates of memory, including the spare capacity of slices.
const (
	matchBytes    = 96
	postingBytes  = 24
	analyzedBytes = 256
)

// collector searches the rows of one owner. It first collects the occurrences of the query's terms,
// from the index and from the rows that the index does not describe, and then scores the rows.
type collector struct {
	*matches
	frame *expr.Frame
	def   *ddl.Table
	index *ddl.Index
	query *textsearch.Query

	postings []posting
	digests  map[string]int32 // the positions of the rows whose postings have no primary key
	unread   []unreadList
	analyzed []analyzedRow
	sample   sample
	scorer   *textsearch.Scorer // nil until the sample is complete

	// unreadRecent has, for common terms, the primary key from which recent entries were only counted.
	unreadRecent map[int][]byte

	// wanted is the number of best rows to score at least, or 0 if all rows are scored at once.
	wanted    int
	source    *Source // of the index, or nil if it is not used
	packed    *textblock.Index
	overrides bool // some row is overridden

	reader    *row.Reader
	values    []value.Value // of the row that was decoded last
	document  textsearch.Document
	temporary int // bytes that are charged only while the collector works
	rowBytes  int
}

func newCollector(s *Search, found *matches) *collector {
	def := s.source.Table.Stored()
	c := &collector{matches: found, frame: s.frame, def: def, index: s.match.Index, query: s.query,
		postings: make([]posting, 1), values: make([]value.Value, len(def.Columns)),
		sample: sample{terms: make([]termSample, len(s.query.Terms))}}
	if s.bestFirst && s.query.AnyTerm() && len(s.query.Terms) > 1 {
		c.wanted = firstWanted
	}
	return c
}

func (c *collector) growTemporarily(n int) bool {
	ok := c.frame.Grow(n)
	if ok {
		c.temporary += n
	}
	return ok
}

// release ends the search, whose scores are all final.
func (c *collector) release() {
	c.frame.Shrink(c.temporary)
	c.temporary, c.ceiling, c.unfinished = 0, 0, nil
}

// add returns the position of a row, which it adds if it is new.
func (c *collector) add(pk []byte) int32 {
	i, added := c.insert(pk)
	if added {
		c.frame.Grow(matchBytes + 2*len(pk))
	}
	return i
}

// ignore makes the search ignore a row's index entries, and reports whether that is new.
func (c *collector) ignore(pk []byte) bool {
	i := c.add(pk)
	isNew := c.rows[i].last != ignored
	c.rows[i].last, c.overrides = ignored, true
	return isNew
}

func (c *collector) isIgnored(pk []byte) bool {
	r := c.find(pk)
	return r != nil && r.last == ignored
}

func (c *collector) isOverridden(pk []byte) bool {
	if !c.overrides {
		return false
	}
	r := c.find(pk)
	return r != nil && r.isOverridden()
}

// search scores the rows of an owner on this node.
func (c *collector) search(s *Source) (err error) {
	s.RecordRead()
	f := c.frame
	if set := s.Overlay(); set != nil {
		for _, w := range set.Range(c.def.ID, s.Owner, nil, nil) {
			if c.ignore(w.PK); Exists(w) && c.decode(RecordOf(w)) {
				c.addUnindexed(w.PK)
			}
		}
	}
	complete, err := s.Store.IndexComplete(f.Env.View, c.index.ID)
	if err != nil {
		return err
	}
	if !complete {
		return cmp.Or(c.readAllRows(s), c.score(nil))
	}
	c.source = s
	entries := s.Store.ScanIndex(f.Env.View, s.Owner, c.index.ID, table.Span{Hi: []byte{}})
	defer closeWith(&err, entries)
	if c.packed, err = textblock.Open(entries.Walk); err != nil {
		return err
	}
	c.packed.Charge = func(n int) { c.growTemporarily(n) }
	if err := c.readChanged(s, entries); err != nil {
		return err
	}
	for term := range c.query.Terms {
		if err := c.readTerm(entries, term); err != nil {
			return err
		}
	}
	if len(c.postings) == 1 && len(c.analyzed) == 0 {
		return nil
	}
	if err := c.readSample(entries); err != nil {
		return err
	}
	return c.score(entries)
}

// readChanged collects the rows that are pending or have recent entries.
func (c *collector) readChanged(s *Source, entries *table.Entries) error {
	var pending [][]byte
	if c.packed.Loose {
		for entries.Seek(prefixSpan(textindex.Pending)); entries.Next() && c.frame.Tick(); {
			if c.ignore(entries.PK()) {
				pending = append(pending, bytes.Clone(entries.PK()))
			}
		}
	}
	more, err := c.readRecent()
	pending = slices.DeleteFunc(append(pending, more...), func(pk []byte) bool {
		rec, found, failed := s.Store.Peek(c.frame.Env.View, s.Owner, pk)
		err = cmp.Or(err, failed)
		return !found || rec.Deleted
	})
	if err = cmp.Or(err, entries.Err()); err != nil {
		return err
	}
	slices.SortFunc(pending, bytes.Compare)
	return c.readRows(s, pending, c.addUnindexed)
}

func prefixSpan(prefix string) table.Span {
	return table.Span{Lo: []byte(prefix), Hi: row.PrefixEnd([]byte(prefix))}
}

// decode reads a record into c.values, and reports whether the execution may continue.
func (c *collector) decode(rec row.Record) bool {
	f := c.frame
	var err error
	if c.reader == nil || !c.reader.Reads(rec) {
		c.reader, err = f.Env.Catalog.Reader(c.def, rec.Schema)
	}
	if err == nil {
		err = c.reader.Read(rec, c.values)
	}
	f.Fail(err)
	f.RowsRead++
	return f.Reserve(&c.rowBytes, 2*len(rec.Payload)) && f.Poll()
}

func (c *collector) need() table.Need {
	return table.Need{Columns: c.index.Columns, Values: true, Transient: true}
}

// readRows decodes the rows with the given sorted keys, and calls visit for each.
func (c *collector) readRows(s *Source, keys [][]byte, visit func(pk []byte)) error {
	if len(keys) == 0 {
		return nil
	}
	rows := s.Store.RowsByKey(c.frame.Ctx, c.frame.Env.View, s.Owner, keys, c.need())
	for rows.Next() && c.decode(rows.Record()) {
		visit(rows.PK())
	}
	return rows.Close()
}

// readAllRows analyzes all stored rows, for an index that is still being built.
func (c *collector) readAllRows(s *Source) error {
	rows := s.Store.Scan(c.frame.Ctx, c.frame.Env.View, s.Owner, table.Span{})
	rows.Need(c.need())
	for rows.Next() && c.frame.Tick() {
		if rec := rows.Record(); !rec.Deleted && !c.isIgnored(rows.PK()) && c.decode(rec) {
			c.addUnindexed(rows.PK())
		}
	}
	return rows.Close()
}

// addUnindexed analyzes the row that was decoded last.
func (c *collector) addUnindexed(pk []byte) {
	c.query.Read(&c.document, c.def.Texts(c.index, c.values)...)
	hash := textblock.Hash(pk)
	c.sample.addRow(hash, c.document.Length)
	hasTerm := false
	for term, count := range c.document.Freqs {
		if count > 0 {
			c.sample.terms[term].add(c.query.Terms[term], textindex.ShortHash(hash))
			hasTerm = true
		}
	}
	if hasTerm && c.growTemporarily(analyzedBytes+analyzedBytes/8*len(c.query.Terms)) {
		c.analyzed = append(c.analyzed, analyzedRow{c.add(pk), c.document})
		c.document = textsearch.Document{}
	}
}

// readSample adds the indexed rows with the lowest hashes to the sample.
func (c *collector) readSample(entries *table.Entries) error {
	if !c.packed.Loose {
		c.readPackedSample()
		return c.packed.Err()
	}
	entries.Seek(prefixSpan(textindex.Documents))
	c.sample.rows = slices.Grow(c.sample.rows, min(len(c.rows), sampleRows+1))
	for n := 0; n <= sampleRows && entries.Next() && c.frame.Tick(); {
		doc, err := textindex.ParseDocument(entries.Columns())
		if err != nil {
			return err
		}
		if !c.isOverridden(entries.PK()) {
			c.sample.addRow(doc.Hash, doc.Length)
			n++
		}
	}
	return entries.Err()
}

// score scores the rows once the sample is complete. entries is nil if the index is not used.
func (c *collector) score(entries *table.Entries) error {
	stats := c.sample.statistics()
	c.scorer = c.query.Scorer(stats)
	for i := range c.analyzed {
		c.rows[c.analyzed[i].position].score = c.scorer.ScoreDocument(&c.analyzed[i].document)
	}
	if c.wanted > 0 && len(c.unread) > 0 {
		return c.startBest(entries, stats)
	}
	return c.scoreAll(entries)
}

// scoreAll reads the remaining postings and scores all indexed rows.
func (c *collector) scoreAll(entries *table.Entries) error {
	defer c.release()
	for c.wanted = 0; len(c.unread) > 0; {
		if err := c.readNextList(entries); err != nil {
			return err
		}
	}
	candidates := c.scoreIndexed()
	slices.SortFunc(candidates, bytes.Compare)
	return c.readRows(c.source, candidates, func(pk []byte) {
		c.query.Read(&c.document, c.def.Texts(c.index, c.values)...)
		c.find(pk).score = c.scorer.ScoreDocument(&c.document)
	})
}

// scoreIndexed scores the indexed rows by their postings. The index has no positions of words, so
// for a query with phrases it instead returns the keys of the rows to look for them in.
func (c *collector) scoreIndexed() (candidates [][]byte) {
	counts := make([]uint32, len(c.query.Terms))
	for i := 0; i < len(c.rows) && c.frame.Tick(); i++ {
		r := &c.rows[i]
		if r.last <= 0 {
			continue
		}
		c.countTerms(r, counts)
		if !c.query.HasPhrases() {
			r.score = c.scorer.Score(counts, int(r.length))
		} else if c.query.MayMatch(counts) && c.growTemporarily(2*sliceBytes) {
			candidates = append(candidates, c.key(int32(i)))
		}
	}
	return candidates
}
