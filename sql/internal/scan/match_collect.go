package scan

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/textindex"
	"github.com/kalamdb/kalamdb-go/internal/textsearch"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// unindexed marks a row whose index entries are ignored, because they may be out of date.
const unindexed = -1

// posting says how often a row has a term of the query.
type posting struct{ term, count, previous int32 }

// analyzedRow is an unindexed row that has a term of the query.
type analyzedRow struct {
	position int32
	document textsearch.Document
}

// sampledRow is a row's share in the statistics.
type sampledRow struct {
	hash   uint64
	length int
}

// Estimates of memory, including the spare capacity of slices.
const (
	matchBytes    = 80
	postingBytes  = 24
	analyzedBytes = 256
)

// sampleRows is the number of rows up to which the statistics are exact. With more rows, their
// number and average length are estimated from so many, to within about 3%.
const sampleRows = 1024

// collector searches the rows of one owner. It first collects the occurrences of the query's terms,
// from the index and from the rows that the index does not describe, and then scores the rows.
type collector struct {
	*matches
	frame *expr.Frame
	def   *ddl.Table
	index *ddl.Index
	query *textsearch.Query

	// postpones says that the query is for any of its terms, and the best rows are wanted first.
	postpones bool
	lists     []postingList

	postings []posting
	analyzed []analyzedRow
	sample   []sampledRow
	rowsWith []int64 // the number of rows with each term

	reader    *row.Reader
	values    []value.Value // of the row that was decoded last
	document  textsearch.Document
	temporary int // bytes that are charged only while the collector works
	rowBytes  int
}

func newCollector(s *Search, found *matches) *collector {
	def := s.source.Table.Stored()
	return &collector{matches: found, frame: s.frame, def: def, index: s.match.Index, query: s.query,
		postings: make([]posting, 1), rowsWith: make([]int64, len(s.query.Terms)),
		values:    make([]value.Value, len(def.Columns)),
		postpones: s.bestFirst && !s.match.Boolean && len(s.query.Terms) > 1}
}

func (c *collector) growTemporarily(n int) bool {
	ok := c.frame.Grow(n)
	if ok {
		c.temporary += n
	}
	return ok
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
	isNew := c.rows[i].last != unindexed
	c.rows[i].last = unindexed
	return isNew
}

func (c *collector) isIgnored(pk []byte) bool {
	r := c.find(pk)
	return r != nil && r.last == unindexed
}

// search scores the rows of an owner on this node.
func (c *collector) search(s *Source) (err error) {
	f := c.frame
	if f.Env.Pending != nil {
		for _, w := range f.Env.Pending.Range(c.def.ID, s.Owner, nil, nil) {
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
	entries := s.Store.ScanIndex(f.Env.View, s.Owner, c.index.ID, prefixSpan(textindex.Pending))
	defer closeWith(&err, entries)
	var pending [][]byte
	for entries.Next() && f.Tick() {
		if c.ignore(entries.PK()) {
			pending = append(pending, bytes.Clone(entries.PK()))
		}
	}
	if err := cmp.Or(entries.Err(), c.readRows(s, pending, c.addUnindexed)); err != nil {
		return err
	}
	indexedOnly := len(c.rows) == 0
	for term := range c.query.Terms {
		if err := c.readTerm(entries, term); err != nil {
			return err
		}
	}
	if len(c.postings) == 1 && len(c.analyzed) == 0 && len(c.lists) == 0 {
		return nil
	}
	if err := c.readSample(entries, indexedOnly); err != nil {
		return err
	}
	return c.score(s)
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
	c.sample = append(c.sample, sampledRow{textindex.Hash(pk), c.document.Length})
	c.growTemporarily(postingBytes)
	hasTerm := false
	for term, count := range c.document.Freqs {
		if count > 0 {
			c.rowsWith[term]++
			hasTerm = true
		}
	}
	if hasTerm && c.growTemporarily(analyzedBytes+analyzedBytes/8*len(c.query.Terms)) {
		c.analyzed = append(c.analyzed, analyzedRow{c.add(pk), c.document})
		c.document = textsearch.Document{}
	}
}

// readTerm collects the postings of one of the query's terms.
func (c *collector) readTerm(entries *table.Entries, term int) error {
	t := c.query.Terms[term]
	if !t.Prefix && c.postpones {
		return c.copyPostings(entries, term)
	}
	if !t.Prefix {
		return c.readPostings(entries, term, t.Text+"\x00")
	}
	for _, prefix := range t.KeyPrefixes() {
		if err := c.readPostings(entries, term, prefix); err != nil {
			return err
		}
	}
	return nil
}

func (c *collector) readPostings(entries *table.Entries, term int, prefix string) error {
	key, counts := "", false
	for entries.Seek(prefixSpan(prefix)); entries.Next() && c.frame.Tick(); {
		p, err := textindex.ParsePosting(entries.Columns())
		if err != nil {
			return err
		}
		if string(p.Key) != key {
			key = string(p.Key)
			counts = c.query.Counts(term, key)
		}
		if !counts {
			continue
		}
		i := c.add(entries.PK())
		switch r := &c.rows[i]; {
		case r.last == unindexed:
		case r.last > 0 && c.postings[r.last].term == int32(term): // another word with the prefix
			c.postings[r.last].count += int32(p.Count)
		default:
			c.link(r, int32(term), int32(p.Count), int32(p.Length))
			c.rowsWith[term]++
		}
	}
	return entries.Err()
}

// link adds a posting to an indexed row.
func (c *collector) link(r *match, term, count, length int32) {
	if !c.growTemporarily(postingBytes) {
		return
	}
	if len(c.postings) == cap(c.postings) { // append grows a large slice by only a quarter
		c.postings = slices.Grow(c.postings, len(c.postings))
	}
	c.postings = append(c.postings, posting{term, count, r.last})
	r.last, r.length = int32(len(c.postings)-1), length
}

// readSample adds the indexed rows with the lowest hashes to the sample.
func (c *collector) readSample(entries *table.Entries, indexedOnly bool) error {
	entries.Seek(prefixSpan(textindex.Documents))
	for n := 0; n <= sampleRows && entries.Next() && c.frame.Tick(); {
		doc, err := textindex.ParseDocument(entries.Columns())
		if err != nil {
			return err
		}
		if indexedOnly || !c.isIgnored(entries.PK()) {
			c.sample = append(c.sample, sampledRow{doc.Hash, doc.Length})
			n++
		}
	}
	return entries.Err()
}

// statistics returns those of the owner's rows. They depend only on the keys and texts of the rows,
// and not on which of them are indexed.
func (c *collector) statistics() textsearch.Stats {
	slices.SortFunc(c.sample, func(a, b sampledRow) int { return cmp.Compare(a.hash, b.hash) })
	sample := c.sample[:min(len(c.sample), sampleRows)]
	stats := textsearch.Stats{Docs: int64(len(sample)), DocFreqs: c.rowsWith}
	for _, r := range sample {
		stats.Tokens += int64(r.length)
	}
	if len(c.sample) > sampleRows {
		// The sample is the same fraction of the rows as its hashes are of all possible hashes.
		const minFraction = 1e-7
		fraction := max(float64(c.sample[sampleRows].hash)/math.MaxUint64, minFraction)
		rows := max(sampleRows/fraction, sampleRows+1, float64(slices.Max(c.rowsWith)))
		stats.Docs, stats.Tokens = int64(rows), int64(rows*float64(stats.Tokens)/sampleRows)
	}
	return stats
}

// score scores the rows that were collected. s is their source, or nil if none of them is indexed.
func (c *collector) score(s *Source) error {
	scorer := c.query.Scorer(c.statistics())
	for i := range c.analyzed {
		c.rows[c.analyzed[i].position].score = scorer.ScoreDocument(&c.analyzed[i].document)
	}
	c.postponeCommon(scorer)
	candidates := c.scoreIndexed(scorer, 0)
	slices.SortFunc(candidates, bytes.Compare)
	return c.readRows(s, candidates, func(pk []byte) {
		c.query.Read(&c.document, c.def.Texts(c.index, c.values)...)
		c.find(pk).score = scorer.ScoreDocument(&c.document)
	})
}

// scoreIndexed scores the indexed rows at or after a position. The index has no positions of words,
// so for a query with phrases it instead returns the keys of the rows to look for them in.
func (c *collector) scoreIndexed(scorer *textsearch.Scorer, from int) (candidates [][]byte) {
	counts := make([]uint32, len(c.query.Terms))
	for i := from; i < len(c.rows) && c.frame.Tick(); i++ {
		r := &c.rows[i]
		if r.last <= 0 {
			continue
		}
		clear(counts)
		for at := r.last; at > 0; at = c.postings[at].previous {
			counts[c.postings[at].term] = uint32(c.postings[at].count)
		}
		if !c.query.HasPhrases() {
			r.score = scorer.Score(counts, int(r.length))
		} else if c.query.MayMatch(counts) && c.growTemporarily(2*sliceBytes) {
			candidates = append(candidates, c.key(int32(i)))
		}
	}
	return candidates
}
