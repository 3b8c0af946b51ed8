// Package labels validates the labels of changes, and defines the notes that record where a label
// was used. See docs/format/labels.md. It does no I/O and starts no goroutines.
//
// A table's own history lists the changes of a label, but can't prove that there were no others:
// the label may have been used in a table without history, in one that has since been trimmed or
// copied, or in another owner's rows. An undo that missed those would be silently partial. So the
// first write with a label to each table of an owner also stores a Note, which outlives them.
//
// Invariants:
//
//  1. A note about a table is stored with the owner of the rows, in the commit of the change.
//  2. If that owner is not the author, the author has a note that points to the owner. It is
//     committed no later, so it may point to an owner who has no note.
//  3. A label that stays in use gets new notes after RefreshAfter, and an owner's notes of one
//     label are removed together, once the newest is older than every history.
package labels

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// MaxBytes is the longest label.
const MaxBytes = 128

// RefreshAfter is how long a note covers the later writes with its label.
const RefreshAfter = 24 * time.Hour

// Check returns INVALID_PARAMETER unless label is valid or "".
func Check(label string) error {
	switch {
	case len(label) > MaxBytes:
		return fault.New(fault.InvalidParameter, "the label has %d bytes; use at most %d",
			len(label), MaxBytes)
	case !utf8.ValidString(label) || strings.ContainsFunc(label, unicode.IsControl):
		return fault.New(fault.InvalidParameter,
			"the label must be UTF-8 text without control characters")
	}
	return nil
}

// Generate returns a label that has not been used, such as "undo-5x7qk2m4ab3d".
func Generate(prefix string) string { return prefix + "-" + strings.ToLower(rand.Text()[:12]) }

// Use is what a note says about its label.
type Use string

// The uses of a label.
const (
	WithHistory    Use = "history" // it changed rows of a table with HISTORY
	MovedKeys      Use = "keys"    // it also changed primary keys there
	WithoutHistory Use = "plain"   // it changed rows of another table
	ByDefiner      Use = "definer" // it changed rows with somebody else's rights
	ByJob          Use = "job"     // it started a job that changes the rows of all owners
	ByStatement    Use = "other"   // it ran a statement such as TRUNCATE, which Name has
	Elsewhere      Use = "owner"   // it may have changed the rows of Owner
)

// Note is a document of catalog.KeptLabels.
type Note struct {
	Use   Use           `json:"use"`
	Table ident.TableID `json:"table,omitempty"`
	Name  string        `json:"name,omitempty"`  // of the table at that time, for messages
	Owner ident.UserID  `json:"owner,omitempty"` // "" for SHARED tables
	// Statement is a kind of statement whose change an undo leaves in place; see BeyondRows.
	Statement string `json:"statement,omitempty"`
	// At is set by a restore to the seq that the note had originally.
	At clock.Seq `json:"at,omitempty"`
}

// BeyondRows returns the note for a statement that changes something other than rows. It has the
// form of a pointer to the author, since release 0.4 refuses to undo a label with an unknown Use.
func BeyondRows(author ident.UserID, statement string) Note {
	return Note{Use: Elsewhere, Owner: author, Statement: statement}
}

// AuthorPrefix returns the start of the names of all notes about an author's labels. It is a hash,
// so that the notes of a group name no member, and yet an erasure can find them.
func AuthorPrefix(author ident.UserID) string {
	sum := sha256.Sum256([]byte(author))
	return hex.EncodeToString(sum[:8])
}

// Prefix returns the start of the names of all notes about an author's label.
func Prefix(author ident.UserID, label string) string {
	sum := sha256.Sum256([]byte(string(author) + "\x00" + label))
	return AuthorPrefix(author) + hex.EncodeToString(sum[:12]) + "/"
}

// PrefixOf returns the Prefix in the name of a note.
func PrefixOf(name string) string { return name[:strings.IndexByte(name, '/')+1] }

// Series returns the start of the names of the notes that refresh n, after a Prefix.
func (n *Note) Series(prefix string) string {
	return fmt.Sprintf("%s%s%d/", prefix, n.Use, n.Table)
}

// NewName returns an unused name in a Series. Concurrent writers therefore never conflict.
func NewName(series string, now clock.Seq) string {
	return fmt.Sprintf("%s%016x%s", series, int64(now), rand.Text()[:8])
}

// End returns the first name after all that start with a Prefix or a Series.
func End(start string) string { return start + "~" }
