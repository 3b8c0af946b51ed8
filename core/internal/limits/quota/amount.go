package quota

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store/manifest"
)

// Amount is a usage, a change of usage, or a set of limits. As a limit, 0 means unlimited.
type Amount struct {
	Rows      int64
	Bytes     int64 // of rows
	Files     int64
	FileBytes int64 // of files, uploads, archives and exports
	Groups    int64

	// OldBytes and OldFileBytes are the parts of Bytes and FileBytes that only HISTORY keeps. They
	// have no limits; see history.go.
	OldBytes, OldFileBytes int64
	// Moderates marks a change of a group by one of its admins or by a back end.
	Moderates bool
}

// Plus returns the sum of two amounts.
func (a Amount) Plus(b Amount) Amount {
	return Amount{a.Rows + b.Rows, a.Bytes + b.Bytes, a.Files + b.Files, a.FileBytes + b.FileBytes,
		a.Groups + b.Groups, a.OldBytes + b.OldBytes, a.OldFileBytes + b.OldFileBytes,
		a.Moderates || b.Moderates}
}

func (a Amount) negated() Amount {
	return Amount{-a.Rows, -a.Bytes, -a.Files, -a.FileBytes, -a.Groups, 0, 0, false}
}

// growth returns a change without its negative parts.
func (a Amount) growth() Amount {
	return Amount{max(a.Rows, 0), max(a.Bytes, 0), max(a.Files, 0), max(a.FileBytes, 0),
		max(a.Groups, 0), 0, 0, false}
}

// excess is a limit that a change would exceed.
type excess struct {
	setting, unit, remedy string
	used, more, limit     int64
}

// exceeded returns the first of the limits that adding more to used would exceed.
func exceeded(limits, used, more Amount) (excess, bool) {
	for _, e := range [...]excess{
		{"limits.user.rows", "rows", "delete some rows", used.Rows, more.Rows, limits.Rows},
		{"limits.user.bytes", "bytes", "delete some rows (those of a table with HISTORY count until " +
			"it expires)", used.Bytes, more.Bytes, limits.Bytes},
		{"limits.user.files", "files", "delete some files", used.Files, more.Files, limits.Files},
		{"files.quota", "bytes", "delete some files, unfinished uploads or exports",
			used.FileBytes, more.FileBytes, limits.FileBytes},
		{"limits.user.groups", "groups", "drop a group that you created (if you have left it, ask " +
			"its admin or a dba)", used.Groups, more.Groups, limits.Groups},
	} {
		if e.limit > 0 && e.more > 0 && e.more > e.limit-e.used { // a declared size can be huge
			return e, true
		}
	}
	return excess{}, false
}

// groupsHint follows a refusal that the payer's groups may have caused.
const groupsHint = "SHOW USAGE lists them for the creator, and their admins or a dba can delete " +
	"their data or drop them; a dba can also run ALTER GROUP ... SET (payer = 'group')"

// creatorRefusal is refusal for a group's member. It leaves out the creator's usage, which is
// private.
func (e excess) creatorRefusal() error {
	return fault.New(fault.QuotaExceeded, "the group counts against its creator's quota of %d "+
		"%s, which has no room for %d more; %s, or ask for %s to be raised. The creator's other "+
		"groups count too, even after leaving them: %s",
		e.limit, e.unit, e.more, e.remedy, e.setting, groupsHint)
}

// payerRefusal is refusal for an owner who may also pay for groups.
func (e excess) payerRefusal() error {
	return fault.New(fault.QuotaExceeded, "%s. Groups count against their creator, even after "+
		"leaving them: %s", fault.From(e.refusal()).Message, groupsHint)
}

// refusal returns the error for the client.
func (e excess) refusal() error {
	if e.more > e.limit {
		return fault.New(fault.QuotaExceeded, "this needs %d %s, but the whole quota is %d; store "+
			"less, or ask for %s to be raised", e.more, e.unit, e.limit, e.setting)
	}
	return fault.New(fault.QuotaExceeded, "%d of the %d %s allowed are in use, and this would add "+
		"%d; %s, or ask for %s to be raised", e.used, e.limit, e.unit, e.more, e.remedy, e.setting)
}

// SegmentShare returns the bytes that are charged for some rows of a segment. All rows have an
// equal share, so that deleting a cold row frees space before the segment is compacted.
func SegmentShare(e *manifest.Entry, rows uint32) int64 {
	if e.Rows == 0 {
		return 0
	}
	all := int64(e.Rows)
	return e.Bytes/all*int64(rows) + e.Bytes%all*int64(rows)/all
}
