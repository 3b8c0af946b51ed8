package flowrun

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// ID is the id of a run in its parts, as in "7-2-901" or "7-2-901-suffix".
type ID struct {
	Flow   int
	Shard  ident.ShardID // in which the event's change was made
	Seq    clock.Seq     // of the event
	Suffix string        // for example the number of a replay, or the hash of a child
}

// ParseID splits the id of a run. ok is false if the text is not one.
func ParseID(text string) (id ID, ok bool) {
	parts := append(strings.SplitN(text, "-", 4), "")
	if len(parts) < 4 {
		return id, false
	}
	flow, flowErr := strconv.Atoi(parts[0])
	shard, shardErr := strconv.ParseUint(parts[1], 10, 16)
	seq, seqErr := strconv.ParseInt(parts[2], 10, 64)
	return ID{flow, ident.ShardID(shard), clock.Seq(seq), parts[3]},
		cmp.Or(flowErr, shardErr, seqErr) == nil
}

// FlowOf returns the number of the flow in the id of a run, or 0 if it has none.
func FlowOf(text string) int {
	id, _ := ParseID(text)
	return id.Flow
}

// String returns the id as it is stored and shown.
func (id ID) String() string {
	text := fmt.Sprintf("%d-%d-%d", id.Flow, id.Shard, id.Seq)
	if id.Suffix != "" {
		text += "-" + id.Suffix
	}
	return text
}

const (
	// RequestPrefix begins the request id of a step. The run's id, "/" and the step's key follow.
	RequestPrefix = "flow/"
	// PageInfix follows the id of a run in the names of its pages.
	PageInfix = "/page/"
	// FinalPrefixLen is the length of the seq and the dash that begin a FinalName.
	FinalPrefixLen = 20
)

// FinalName returns the name of a run in catalog.KeptRuns. Names sort by the event's seq.
func FinalName(seq clock.Seq, id string) string { return fmt.Sprintf("%019d-%s", int64(seq), id) }

// FinalName returns the name of the run in catalog.KeptRuns.
func (r *Run) FinalName() string { return FinalName(r.Event.Seq, r.ID) }

// RunOfPage returns the id of the run that a document in catalog.KeptOpenRuns
// belongs to, and whether the document is a page.
func RunOfPage(name string) (id string, isPage bool) {
	id, _, isPage = strings.Cut(name, PageInfix)
	return id, isPage
}
