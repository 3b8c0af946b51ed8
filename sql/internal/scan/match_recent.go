package scan

import (
	"bytes"
	"cmp"

	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// This file reads the recent entries of a packed index. There are few, except for some seconds
// after a large write.

// eachRecent calls visit for the entries in [lo, hi) of rows that are not ignored.
func (c *collector) eachRecent(lo, hi []byte, visit func(pk, entry []byte)) error {
	entries := c.source.Store.ScanIndex(c.frame.Env.View, c.source.Owner,
		textblock.RecentIndex(c.index.ID), table.Span{Hi: []byte{}})
	err := entries.Walk(lo, hi, func(pk, entry []byte) bool {
		if len(pk) > 0 && !c.isIgnored(pk) {
			visit(pk, entry)
		}
		return c.frame.Tick()
	})
	return cmp.Or(err, entries.Close())
}

// readRecent collects the postings of the recent entries, and returns the keys of pending rows.
func (c *collector) readRecent() (pending [][]byte, err error) {
	counts := make([]int, len(c.query.Terms))
	err = c.eachRecent(nil, nil, func(pk, entry []byte) {
		if string(entry) == textblock.Pending {
			c.ignore(pk)
			pending = append(pending, bytes.Clone(pk))
			return
		}
		if c.packed.MayHave(pk) {
			c.recentRow(pk)
			c.overrides = true
		}
		if string(entry) != textblock.Deleted {
			c.addRecent(pk, c.countRecent(entry, 0, counts), counts)
		}
	})
	return pending, err
}

// recentRow returns a row with a recent entry, which it adds if it is new.
func (c *collector) recentRow(pk []byte) *match {
	i := c.add(pk)
	c.rows[i].place = recent
	return &c.rows[i]
}

// countRecent sets counts to how often an entry has the terms from first on. It returns its length.
func (c *collector) countRecent(entry []byte, first int, counts []int) (length int) {
	words := textblock.ParseRecent(entry)
	for clear(counts); words.Next() && c.frame.Tick(); {
		for i := range counts {
			t, word := &c.query.Terms[first+i], words.Word
			hasPrefix := t.Prefix && string(word[:min(len(word), len(t.Text))]) == t.Text
			if string(word) == t.Text || hasPrefix && c.query.Counts(first+i, textblock.KeyOf(word)) {
				counts[i] += words.Count
			}
		}
	}
	c.frame.Fail(words.Err())
	return words.Length
}

// addRecent adds a row to the sample and collects its postings. A search for the best rows leaves
// those of common terms for later.
func (c *collector) addRecent(pk []byte, length int, counts []int) {
	hash := textblock.Hash(pk)
	c.sample.addRow(hash, length)
	for term, count := range counts {
		if count == 0 {
			continue
		}
		t, sample := c.query.Terms[term], &c.sample.terms[term]
		switch sample.add(t, textindex.ShortHash(hash)); {
		case sample.rows <= sampleRows || c.wanted == 0 || t.Prefix || c.packed.Loose:
			c.link(c.recentRow(pk), term, textindex.Posting{Count: count, Length: length})
		case c.unreadRecent == nil:
			c.unreadRecent = map[int][]byte{term: bytes.Clone(pk)}
		case c.unreadRecent[term] == nil:
			c.unreadRecent[term] = bytes.Clone(pk)
		}
	}
}

// readRecentList collects the postings of a term that addRecent has left.
func (c *collector) readRecentList(term int) error {
	if c.unreadRecent[term] == nil {
		return nil
	}
	var count [1]int
	return c.eachRecent(c.unreadRecent[term], nil, func(pk, entry []byte) {
		if string(entry) == textblock.Deleted {
			return
		}
		if length := c.countRecent(entry, term, count[:]); count[0] > 0 {
			c.collect(c.recentRow(pk), term, textindex.Posting{Count: count[0], Length: length}, nil)
		}
	})
}

// lookUpRecent is lookUp for the postings that addRecent has left.
func (c *collector) lookUpRecent(term int, rows []candidate) (err error) {
	var count [1]int
	from := c.unreadRecent[term]
	for i := 0; from != nil && i < len(rows) && err == nil; i++ {
		pk := c.key(rows[i].row)
		if c.rows[rows[i].row].place == recent && bytes.Compare(pk, from) >= 0 {
			err = c.eachRecent(pk, append(pk, 0), func(_, entry []byte) {
				if c.countRecent(entry, term, count[:]); count[0] > 0 {
					c.addFound(&rows[i], term, count[0])
				}
			})
		}
	}
	return err
}
