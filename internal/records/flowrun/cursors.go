package flowrun

import (
	"hash/fnv"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// The names of documents in catalog.KeptCursors.
const (
	LeaseName      = "lease"     // in each shard; the cut of a split deletes it
	PositionsName  = "positions" // in each shard, with Positions
	BirthsName     = "births"    // written by splits: the seq at which each ancestor was added
	LastFlowName   = "last_flow" // in the system shard: the highest number that a flow has had
	LastTimePrefix = "schedule/" // see LastTimeName
)

// LateFlow is how long the leader of a shard may pass changes without having
// loaded a new definition.
const LateFlow = 30 * time.Second

// Positions has the cursors of a shard's flows and topics, by their numbers. Those
// that are not listed are at Seen.
type Positions struct {
	Seen    clock.Seq         `json:"seen"`
	Flows   map[int]clock.Seq `json:"flows,omitempty"`
	Topics  map[int]clock.Seq `json:"topics,omitempty"`
	Replays map[int]int       `json:"replays,omitempty"`
	// Backlogs refines Flows, which has the oldest cursor of each flow for release 0.2.
	Backlogs map[int]Backlog `json:"backlogs,omitempty"`
}

// Backlog is the position of a flow in which some owners lag.
type Backlog struct {
	Read   clock.Seq              `json:"read"` // of all other owners
	Owners map[OwnerKey]clock.Seq `json:"owners"`
}

// Oldest returns the seq up to which the changes of all owners are handled.
func (b Backlog) Oldest() clock.Seq {
	at := b.Read
	for _, cursor := range b.Owners {
		at = min(at, cursor)
	}
	return at
}

// OwnerKey is a short hash of an owner's id. It is stored in place of the id, so
// that an erasure has nothing to remove. Owners with the same key are scheduled as one.
type OwnerKey uint32

// KeyOf returns the key of an owner.
func KeyOf(owner ident.UserID) OwnerKey {
	h := fnv.New32a()
	h.Write([]byte(owner)) // a hash never returns an error
	return OwnerKey(h.Sum32())
}

// LastTime is the last time of a schedule that had a run. It is written together
// with that run, so each time has at most one run, whichever node starts it.
type LastTime struct {
	At  time.Time `json:"at"`
	Run string    `json:"run"`
	// RestoredFrom is the flow's number in its backup, until the first run after the restore.
	RestoredFrom int `json:"restored_from,omitempty"`
	// Ahead is where the schedule had got to when the clock was set far back. At was then set to the
	// present. IgnoredStart is the definition's Scheduled, if that was in the future too.
	Ahead        time.Time `json:"ahead,omitzero"`
	IgnoredStart time.Time `json:"ignored_start,omitzero"`
}

// LastTimeName returns the name of a flow's LastTime in the system shard.
func LastTimeName(flow int) string { return LastTimePrefix + strconv.Itoa(flow) }
