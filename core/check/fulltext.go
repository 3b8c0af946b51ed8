package check

import (
	"bytes"
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// textTotals adds up the entries of a full-text index.
type textTotals struct {
	documents int64
	lengths   int64 // the words that the document entries count
	words     int64 // and those that the postings count
}

// fullTextIndex checks that each live row has one document entry, and that the postings account
// for exactly the words of those rows. That also covers cold rows, which are not read.
func (c *shard) fullTextIndex(ctx context.Context, x *ddl.Index, f *Finding) (err error) {
	lo, hi := row.IndexSpace(x.ID)
	it := c.view.Scan(c.part, store.Range{Lo: lo, Hi: hi})
	defer func() { err = errors.Join(err, it.Close()) }()
	var totals textTotals
	for n := 0; it.Next(); n++ {
		if n%looks == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		user, err := row.EntryUser(it.Key())
		if err != nil {
			return err
		}
		switch leaving, err := c.erasing(user); {
		case err != nil:
			return err
		case leaving:
			continue
		}
		if err := c.textEntry(f, x, user, it.Key(), it.Value(), &totals); err != nil {
			f.failed(err)
		}
	}
	f.Rows = totals.documents
	if rows := c.live - c.leaving; totals.documents != rows {
		f.wrong("index %s covers %d rows in partition %s, which has %d",
			x.Name, totals.documents, c.part.Name, rows)
	} else if totals.words != totals.lengths {
		f.wrong("index %s has %d words in partition %s for rows with %d words",
			x.Name, totals.words, c.part.Name, totals.lengths)
	}
	return nil
}

func (c *shard) textEntry(
	f *Finding, x *ddl.Index, user ident.UserID, key, val []byte, totals *textTotals,
) error {
	entry, pk, err := row.SplitEntry(key[len(row.IndexPrefix(user, x.ID, 0)):], val)
	switch {
	case err != nil:
		return err
	case string(entry) == textindex.Pending, bytes.HasPrefix(entry, []byte(row.DigestPrefix)):
		rec, found, err := table.Table{Part: c.part}.Peek(c.view, user, pk)
		if err == nil && (!found || rec.Deleted) {
			f.wrong("index %s has an entry without a row in partition %s", x.Name, c.part.Name)
		}
		return err
	case bytes.HasPrefix(entry, []byte(textindex.Documents)):
		doc, err := textindex.ParseDocument(entry)
		totals.documents++
		totals.lengths += int64(doc.Length)
		return err
	}
	entry, digest := row.CutDigest(entry, pk)
	if digest != nil {
		if pk, err = (table.Table{Part: c.part}).KeyOfDigest(c.view, user, x.ID, digest); err != nil {
			return err
		}
		if pk == nil {
			f.wrong("index %s has an entry without a row in partition %s", x.Name, c.part.Name)
		}
	}
	posting, err := textindex.ParsePosting(entry)
	if err == nil && posting.IsTerm() {
		totals.words += int64(posting.Count)
	}
	return err
}
