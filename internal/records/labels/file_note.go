package labels

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// This file defines the notes that keep a file's content while the HISTORY of user_files can bring
// its row back. See docs/adr/0097-files-in-the-history.md.
//
// Invariants:
//
//  1. The command that takes a content from a row of a table with HISTORY also writes a FileNote.
//  2. The sweep reads a content's document, then the rows, then the notes, and deletes the document
//     only if it is unchanged. So it sees either the row or its note.
//  3. An undo that gives a content to a row changes the content's document. Of an undo and a sweep
//     that run at once, only one succeeds.

// FileNotePrefix starts the names of the notes in catalog.KeptUploads. It starts with
// commit.LoosePrefix, because an expired FileNote is swept like a commit.Loose.
const FileNotePrefix = "loose past "

// FileNote says that an old version of a row in Table has a content. The note's seq is the time at
// which the row lost it.
type FileNote struct {
	Sum   string        `json:"sha256"`
	Size  int64         `json:"size"`
	Table ident.TableID `json:"table"`
	// At is set by a restore to the seq that the note had originally.
	At clock.Seq `json:"at,omitempty"`
}

// FileNoteName returns an unused name for a note about the content of a file.
func FileNoteName(sum, file string, now clock.Seq) string {
	return FileNotePrefix + sum + " " + file + " " + now.String()
}

// FileNoteNames returns the range of the names of all notes about a content.
func FileNoteNames(sum string) (lo, hi string) {
	return FileNotePrefix + sum + " ", FileNotePrefix + sum + "!"
}
