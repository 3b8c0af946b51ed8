package command

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Version is a format of commands. A command is written in the oldest one that
// can hold it, so that nodes of an older build read all that their build knows.
//
// The nodes of a cluster agree on the newest format that may be proposed, the
// barrier. It is kept by the system group and only ever goes up: a node proposes
// nothing newer (see Allow), and it is raised by a command, which CLUSTER UPGRADE
// proposes once every node has a build that reads more. A node that meets a newer format
// all the same stops the group: it can't know what the others made of the command.
type Version uint8

// The formats.
const (
	plain     Version = 1 // fences without TTL
	unindexed Version = 2 // no indexes, no entries
	hot       Version = 3 // nothing of cold rows
	unkept    Version = 4 // trims keep no tombstones
	alone     Version = 5 // nothing of a cluster, no erasures
	unmarked  Version = 6 // no marks
	unentered Version = 7 // nothing of journals
	unplaced  Version = 8 // no places, forgets no keys

	// release05 is the barrier from which every node runs release 0.5 or later. It adds packed
	// full-text indexes, conditions on large reads, and the marks of removed owners.
	release05 Version = 12
	// release06 is the barrier from which every node runs release 0.6 or later. A command that
	// 0.5 can't apply needs a line in Command.Version that returns it.
	release06 Version = 13

	// Newest is the newest layout of commands in release 0.2. See MaxVersion.
	Newest Version = 9
	// Supported is the newest format that release 0.3 reads.
	//
	// Deprecated: use [MaxVersion].
	Supported = Release03
	// Release04 is the barrier from which every node runs release 0.4 or later. It has the layout
	// of Release03, and adds the operations Unchanged, MarkRead and Unread, index entries by digest,
	// gaps, splits and origins.
	Release04 Version = 11
	// Release03 is the barrier from which every node runs release 0.3 or later. Its layout adds
	// numbered requests, Refer and Count, and it keeps out nodes that would ignore newer
	// definitions.
	Release03 Version = 10
	// Forgets is the barrier from which on all of a user can be erased.
	Forgets Version = 9
	// Spread is the barrier from which on all nodes look for rows of system tables in the
	// shards of users, too.
	Spread Version = 8
	// First is the barrier of a cluster that never raised it: clusters began with
	// this format.
	First = unmarked
)

// MaxVersion returns the newest format that this build reads, and the highest barrier it accepts.
func MaxVersion() Version { return release06 }

// Version returns the oldest format that can hold c.
func (c *Command) Version() Version {
	if len(c.Packs) > 0 || c.hasLargeReads() || c.hasRemovalMarks() ||
		c.Place != nil && c.Place.Table == 0 {
		return release05
	}
	if c.FirstUnchanged() < len(c.Writes) || c.hasReadMarks() || c.hasDigestEntries() || c.Gap ||
		c.Split != nil || c.hasOrigins() {
		return Release04
	}
	if c.Request != nil && c.Request.Numbered || c.hasKeyWrites() {
		return Release03
	}
	if c.Place != nil || c.Forget != nil {
		return Newest
	}
	if c.Journal != nil {
		return unplaced
	}
	if c.Mark != nil {
		return unentered
	}
	if c.Erase != nil || c.Epoch > 0 || c.Barrier > 0 ||
		c.Prepare != nil || c.Resolve != nil || c.Decide != nil {
		return unmarked
	}
	for i := range c.Fences {
		if c.Fences[i].Emptied {
			return unmarked
		}
	}
	return alone
}

// Allow refuses a command that is newer than the barrier.
func (barrier Version) Allow(c *Command) error {
	if v := c.Version(); v > barrier {
		return fault.New(fault.Unsupported, "this operation needs command format %d, but the "+
			"cluster accepts only up to %d; upgrade all nodes, run CLUSTER UPGRADE, then try again",
			v, barrier)
	}
	return nil
}

// errNewer is what Parse says of a whole command that a newer build has written.
func errNewer(v Version) error {
	return fault.New(fault.Unsupported, "a command has format %d, but this release supports only "+
		"up to %d; upgrade this node so that it can continue", v, MaxVersion())
}
