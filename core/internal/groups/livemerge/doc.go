// Package livemerge serves a live query over ns.groups.t, the rows of all groups
// of a user, by merging one live query per group.
//
// A user's groups are spread over many shards, so no single hub sees their
// changes. A [Query] runs on a node that has the user's own shard, which stores
// the list of groups, and combines two kinds of subscription:
//
//   - The anchor is local and matches no rows. It supplies the Ack and schema
//     changes, and signals when the user joins or leaves a group.
//   - A part is the same query for one group. It is an ordinary live query, so it
//     shares its work with the other members' subscriptions. The caller decides
//     which node serves it; this package does no routing.
//
// Invariants, as the subscriber sees them:
//
//  1. The parts' snapshots form one snapshot, in batches of the requested size.
//     Changes are held back until its last batch.
//  2. Each group's changes arrive in order, and a commit is never interleaved
//     with another part's changes. There is no order across groups.
//  3. The rows of a group that is joined later arrive as one commit of Inserts
//     with reason Enter.
//  4. Leaving a group produces one Delete with reason Leave, which has only the
//     group's id and stands for all its rows. So does a part's resync.
//  5. The cursor is a string that covers all groups; see mergedCursor. After
//     changes, a new one is sent once no part has messages waiting.
//  6. Other users can add the user to groups and fill them, so that must not end
//     the query. Groups beyond Env.MaxGroups, and untrusted groups that fail, are
//     omitted: they count as left, and the subscriber is sent their number.
//     Package inbox defines which groups are trusted, and which to omit.
//
// One goroutine at a time, started with Env.Go, opens parts. All merging happens
// in Poll, on the subscriber's goroutine.
package livemerge
