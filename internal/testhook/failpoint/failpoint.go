// Package failpoint lets tests end the process at named steps of work that must
// survive its end at any of them. A binary that is linked with LinkFlag kills
// itself (SIGKILL, as a crash would) when the variable FAILPOINT names the step
// it is at: FAILPOINT=segment_uploaded:3 is the third time. Its clock is ahead by
// what FAILPOINT_CLOCK says, such as 90s, so that what has to be old is so in the
// next of its lives. FAILPOINT_LOG=100 has a cluster cut its logs each time that they
// have grown by a hundred entries, so that a node that was away for seconds comes back
// by a snapshot. FAILPOINT_TICK=20ms shortens a cluster's timers; see member.Config.Tick.
// See also StepVariable and DiskVariable.
// In any other binary Here does nothing, and Now is time.Now.
package failpoint

// Point is a step at which the process may be ended.
type Point string

// The steps of moving rows to a segment, of a flush or a compaction.
const (
	SegmentPending  Point = "segment_pending"  // its entry is in the log, its file is not begun
	SegmentWriting  Point = "segment_writing"  // some rows are in its file
	SegmentUploaded Point = "segment_uploaded" // its file is whole, its entry still pending
	SegmentThere    Point = "segment_there"    // its entry says so, nothing points to it
	SegmentSwapped  Point = "segment_swapped"  // some rows point to it
)

// The steps of taking away what nothing points to.
const (
	SweepDying   Point = "sweep_dying"   // a file is about to be deleted, its entry is there
	SweepDeleted Point = "sweep_deleted" // the file is gone, its entry is still there
	RetainPurged Point = "retain_purged" // some expired history and tombstones are gone
	UserErased   Point = "user_erased"   // some keys of a dropped user are gone
)

// The steps of storing a file.
const (
	FileReceived Point = "file_received" // its content is whole, no row has it
	FileSwept    Point = "file_swept"    // a content is gone from its storage, its note is there
)

// The steps of splitting a shard.
const (
	SplitBegun     Point = "split_begun"     // the new shard is empty
	SplitCopying   Point = "split_copying"   // it has some keys
	SplitPaused    Point = "split_paused"    // the old shard takes no writes
	SplitCut       Point = "split_cut"       // it has given up the owners
	SplitOpened    Point = "split_opened"    // the new shard has them, and nobody knows yet
	SplitPublished Point = "split_published" // the layout says so
	SplitPruning   Point = "split_pruning"   // some of their keys are gone from the old shard
)

// All returns every step.
func All() []Point {
	return []Point{
		SegmentPending, SegmentWriting, SegmentUploaded, SegmentThere, SegmentSwapped,
		SweepDying, SweepDeleted, RetainPurged, UserErased, FileReceived, FileSwept,
		SplitBegun, SplitCopying, SplitPaused, SplitCut, SplitOpened, SplitPublished, SplitPruning,
	}
}
