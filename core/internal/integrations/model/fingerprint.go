package model

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A model's URL does not determine its vectors, but it is part of the fingerprint, and release 0.4
// empties a column whose fingerprint differs from its model's. So a change of URL gives the columns
// the new fingerprint, and keeps their values. A column in a backup still has the old one. It is
// recognized by its vector space or, if release 0.4 wrote it, by the model's former fingerprints.

const maxFormerFingerprints = 16

// Fingerprint identifies the model's URL and the options that determine its vectors. Columns store
// it, so the way it is computed must not change.
func (d *Definition) Fingerprint() string { return d.fingerprintAt(d.URL) }

func (d *Definition) vectorSpace() string { return d.fingerprintAt("") }

func (d *Definition) fingerprintAt(url string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%s\x00%d\x00%s",
		d.API, url, d.RemoteName, d.Dimensions, d.Options))
	return hex.EncodeToString(sum[:12])
}

// Matches reports whether a column uses this model, and has vectors that can be compared with its.
func (d *Definition) Matches(e *ddl.Embed) bool {
	return e != nil && e.Model == d.Name && (e.Fingerprint == d.Fingerprint() ||
		e.VectorSpace == d.vectorSpace() || slices.Contains(d.FormerFingerprints, e.Fingerprint))
}

// Stamp returns a copy of a column's clause with the model's present fingerprint.
func (d *Definition) Stamp(e ddl.Embed) *ddl.Embed {
	e.Fingerprint, e.VectorSpace = d.Fingerprint(), d.vectorSpace()
	return &e
}

// Restamp returns a copy of t in which each column that matches one of the models has that model's
// present fingerprint.
func Restamp(t *ddl.Table, models ...Definition) *ddl.Table {
	next := *t
	next.Columns = slices.Clone(t.Columns)
	for i := range next.Columns {
		for m := range models {
			if c := &next.Columns[i]; models[m].Matches(c.Embed) {
				c.Embed = models[m].Stamp(*c.Embed)
			}
		}
	}
	return &next
}

// InheritFingerprints adds the fingerprints of another definition to the former ones, if the two
// compute the same vectors. It reports whether any was new.
func (d *Definition) InheritFingerprints(other *Definition) (added bool) {
	if other.vectorSpace() != d.vectorSpace() {
		return false
	}
	for _, f := range append(slices.Clip(other.FormerFingerprints), other.Fingerprint()) {
		if f != d.Fingerprint() && !slices.Contains(d.FormerFingerprints, f) {
			// A full list keeps the oldest, which backups of release 0.4 have, and the newest.
			keep := min(len(d.FormerFingerprints), maxFormerFingerprints-1)
			d.FormerFingerprints, added = append(d.FormerFingerprints[:keep], f), true
		}
	}
	return added
}
