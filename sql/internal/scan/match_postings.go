package scan

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// posting says how often a row has a term of the query.
type posting struct{ term, count, previous int32 }

// unreadList is the rest of the postings of a common term, after those in the sample.
type unreadList struct {
	term   int
	from   uint16           // the first short hash
	packed []textblock.List // instead of from, for segments
	rows   int              // an estimate; it is set only for a search for the best rows
}

func parsePosting(entries *table.Entries) (textindex.Posting, error) {
	columns, _ := row.CutDigest(entries.Columns(), entries.PK())
	return textindex.ParsePosting(columns)
}

// isOfRow reports whether the current posting belongs to the row with a primary key.
func isOfRow(entries *table.Entries, pk []byte) bool {
	if _, digest := row.CutDigest(entries.Columns(), entries.PK()); digest != nil {
		return bytes.Equal(digest, row.KeyDigest(pk))
	}
	return bytes.Equal(entries.PK(), pk)
}

// rowOf returns the position of the current posting's row, which it adds if it is new.
func (c *collector) rowOf(entries *table.Entries) (int32, error) {
	_, digest := row.CutDigest(entries.Columns(), entries.PK())
	if digest == nil {
		return c.add(entries.PK()), nil
	}
	if i, ok := c.digests[string(digest)]; ok {
		return i, nil
	}
	pk, err := c.source.Store.KeyOfDigest(c.frame.Env.View, c.source.Owner, c.index.ID, digest)
	if err != nil {
		return 0, err
	}
	if pk == nil {
		return 0, fault.New(fault.Corruption, "FULLTEXT index %s has an entry without a row; "+
			"drop the index and create it again", c.index.Name)
	}
	if c.digests == nil {
		c.digests = make(map[string]int32)
	}
	i := c.add(pk)
	c.digests[string(digest)] = i
	c.growTemporarily(matchBytes)
	return i, nil
}

// readTerm collects the postings of one of the query's terms. If a whole term has more than the
// sample needs, it adds the rest to c.unread.
func (c *collector) readTerm(entries *table.Entries, term int) error {
	if !c.packed.Loose {
		c.readPackedTerm(term)
		return c.packed.Err()
	}
	t := c.query.Terms[term]
	if t.Prefix {
		for _, prefix := range t.KeyPrefixes() {
			if err := c.readPrefix(entries, term, prefix); err != nil {
				return err
			}
		}
		return nil
	}
	var previous uint16
	entries.Seek(prefixSpan(t.Text + "\x00"))
	for n := 0; entries.Next() && c.frame.Tick(); {
		p, err := parsePosting(entries)
		if err != nil {
			return err
		}
		if n > sampleRows && p.ShortHash != previous {
			c.unread = append(c.unread, unreadList{term: term, from: p.ShortHash})
			break
		}
		i, err := c.rowOf(entries)
		if err != nil {
			return err
		}
		if r := &c.rows[i]; !r.isOverridden() {
			c.collect(r, term, p, &c.sample.terms[term])
			n, previous = n+1, p.ShortHash
		}
	}
	return entries.Err()
}

// readPrefix collects the postings of a term from the words that start with prefix.
func (c *collector) readPrefix(entries *table.Entries, term int, prefix string) error {
	key, counts := "", false
	for entries.Seek(prefixSpan(prefix)); entries.Next() && c.frame.Tick(); {
		p, err := parsePosting(entries)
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
		i, err := c.rowOf(entries)
		if err != nil {
			return err
		}
		if r := &c.rows[i]; !r.isOverridden() {
			c.collect(r, term, p, &c.sample.terms[term])
		}
	}
	return entries.Err()
}

// readNextList collects the postings of the first unread list. In a search for the best rows, it
// adds the term to their partial scores.
func (c *collector) readNextList(entries *table.Entries) error {
	list := c.unread[0]
	c.unread = c.unread[1:]
	if !c.packed.Loose {
		for _, l := range list.packed {
			c.readList(&l, list.term, nil, 0)
		}
		return cmp.Or(c.packed.Err(), c.readRecentList(list.term))
	}
	word := c.query.Terms[list.term].Text
	entries.Seek(table.Span{Lo: textindex.AppendPostingPrefix(nil, word, list.from),
		Hi: []byte(word + "\x01")})
	for entries.Next() && c.frame.Tick() {
		p, err := parsePosting(entries)
		if err != nil {
			return err
		}
		i, err := c.rowOf(entries)
		if err != nil {
			return err
		}
		if r := &c.rows[i]; !r.isOverridden() {
			c.collect(r, list.term, p, nil)
		}
	}
	return entries.Err()
}

// collect adds a posting to an indexed row, and to the term's sample unless that is complete (nil).
func (c *collector) collect(r *match, term int, p textindex.Posting, sample *termSample) {
	switch {
	case sample == nil:
		if c.link(r, term, p); c.wanted > 0 {
			r.score += c.scorer.TermScore(term, uint32(p.Count), p.Length)
		}
	case r.last > 0 && c.postings[r.last].term == int32(term): // another word with the prefix
		c.postings[r.last].count += int32(p.Count)
	default:
		c.link(r, term, p)
		sample.add(c.query.Terms[term], p.ShortHash)
	}
}

// link adds a posting to an indexed row.
func (c *collector) link(r *match, term int, p textindex.Posting) {
	if !c.growTemporarily(postingBytes) {
		return
	}
	if len(c.postings) == cap(c.postings) { // append grows a large slice by only a quarter
		c.postings = slices.Grow(c.postings, len(c.postings))
	}
	c.postings = append(c.postings, posting{int32(term), int32(p.Count), r.last})
	r.last, r.length = int32(len(c.postings)-1), int32(p.Length)
}

// countTerms sets counts to how often a row has each term. A posting may be linked twice.
func (c *collector) countTerms(r *match, counts []uint32) {
	clear(counts)
	for at := r.last; at > 0; at = c.postings[at].previous {
		counts[c.postings[at].term] = uint32(c.postings[at].count)
	}
}
