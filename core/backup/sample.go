package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store/row"
)

const (
	// Scheduled trials cover a whole backup in maxShares runs, or in fewer if those would take
	// longer than rotationTime.
	maxShares    = 7
	rotationTime = 7 * 24 * time.Hour
	// A backup below both limits is always tried completely.
	minSampledFiles = 100
	minSampledBytes = 16 << 20 // of packs
)

// trialProgress is where the trial after a successful one continues.
type trialProgress struct {
	Rows  time.Time `json:"rows"`  // the moment that was restored
	Files time.Time `json:"files"` // of the newest shared file, by the storage's clock
	Turn  uint64    `json:"turn"`  // counts trials, so that a missed day skips no share
}

// sample is the part of a backup that a scheduled trial covers: the owners and shared files that
// are new since the last trial, and a rotating share of the rest. Owners are restored whole,
// because their digests and indexes can't be checked otherwise. Every trial still reads all packs
// and checks that all files exist. A nil sample covers everything.
type sample struct {
	last, next trialProgress
	shares     uint64 // 1 for a complete trial
	changed    map[ident.UserID]bool

	files, allFiles, parts, allParts int
}

// newSample plans a trial. It is complete unless the last one of the same backups has passed.
func (b *Backups) newSample(rec *record, c *chain) (*sample, error) {
	all, err := b.records()
	if err != nil {
		return nil, err
	}
	last := new(record)
	for _, r := range all {
		if r.location() == rec.location() && r.lineage() == rec.lineage() &&
			(r.Failed || r.Progress != nil) && !r.Tried.Before(last.Tried) &&
			(r.Failed || !futuretime.IsFarAhead(r.Tried, b.Now())) {
			last = r
		}
	}
	s := &sample{shares: 1, changed: make(map[ident.UserID]bool)}
	if last.Progress != nil && !last.Failed && b.opts.Verify > 0 &&
		c.links[0].Scope == rec.Scope && c.isLarge() {
		s.last, s.shares = *last.Progress, uint64(min(max(rotationTime/b.opts.Verify, 1), maxShares))
	}
	s.next = trialProgress{Rows: c.as.Truncate(time.Millisecond), Turn: s.last.Turn + 1}
	return s, nil
}

// isLarge reports whether sampling is worthwhile. If the list of files can't be read, it is not.
func (c *chain) isLarge() bool {
	var bytes int64
	for _, b := range c.links {
		bytes += b.size
	}
	files, err := c.neededFiles()
	return err == nil && (len(files) >= minSampledFiles || bytes >= minSampledBytes)
}

func (s *sample) isPartial() bool { return s != nil && s.shares > 1 }

func (s *sample) inShare(name string) bool {
	return xxhash.Sum64String(name)%s.shares == s.next.Turn%s.shares
}

func (s *sample) hasOwner(u ident.UserID) bool {
	return !s.isPartial() || s.changed[u] || s.inShare(string(u))
}

// noteChanges adds the owners who have new rows in a frame.
func (s *sample) noteChanges(b *backup, at *spot, body []byte) error {
	if !s.isPartial() || catalog.KeptByID(at.table) != nil ||
		!b.through().Truncate(time.Millisecond).After(s.last.Rows) {
		return nil
	}
	if at.kind == frameChanges && b.Kind != Full {
		s.changed[ident.UserID(at.key)] = true
	}
	if at.kind != framePairs {
		return nil
	}
	return b.eachPair(body, func(key, val []byte) error {
		u, _, notRow := row.SplitKey(key)
		if notRow != nil {
			return nil
		}
		rec, err := row.ParseRecord(val)
		if err == nil && !rec.Seq.Time().Before(s.last.Rows) {
			s.changed[u] = true
		}
		return err
	})
}

// chooseFiles returns the shared files to read, in the form of chain.listFiles. They include all
// that are missing or marked as damaged.
func (s *sample) chooseFiles(ctx context.Context, c *chain) (map[string]bool, error) {
	needed, err := c.neededFiles()
	if err != nil || s == nil {
		return needed, err
	}
	written := make(map[string]time.Time, len(needed))
	for info, err := range c.List(ctx, c.Folder+filesFolder) {
		if err != nil {
			return nil, err
		}
		written[info.Path[len(c.Folder+filesFolder):]] = info.Modified
	}
	chosen := make(map[string]bool)
	for name, stored := range needed {
		at, exists := written[name]
		_, damaged := written[name+damagedSuffix]
		if !exists || damaged || at.After(s.last.Files) || s.inShare(name) {
			chosen[name] = stored
		}
		if at.After(s.next.Files) {
			s.next.Files = at.UTC()
		}
	}
	s.files, s.allFiles = len(chosen), len(needed)
	return chosen, nil
}

// countParts counts the owners' parts of tables in the backup, and those in the sample.
func (s *sample) countParts(sums map[sumKey]sumOf) {
	if s == nil {
		return
	}
	for k := range sums {
		if catalog.KeptByID(k.table) != nil {
			continue
		}
		s.allParts++
		if s.hasOwner(k.owner) {
			s.parts++
		}
	}
}

// verdict describes a trial that has passed.
func (s *sample) verdict() string {
	if !s.isPartial() {
		return "restored and compared"
	}
	return fmt.Sprintf("restored and compared %d of %d parts by owner, and read %d of %d files: "+
		"the new ones, and share %d of %d of the rest", s.parts, s.allParts, s.files, s.allFiles,
		s.next.Turn%s.shares+1, s.shares)
}
