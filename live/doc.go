// Package live delivers row changes to the subscribers of live queries.
//
// A [Subscription] runs one query over one user's rows of a table, or over all rows of a STREAM
// table with namespace scope. Create it with [Hub.Subscribe], and read its messages with
// [Subscription.Poll]. The commit path reports changes with [Hub.Publish].
//
// The package does not parse SQL, check permissions, or handle sockets or
// replication. The caller checks permissions before Subscribe, and revokes
// access with [Hub.EndTable], [Hub.EndUser] or [Hub.Kill].
//
// # Guarantees
//
//  1. A subscriber receives a snapshot at some seq S, and then every change to
//     its result after S exactly once, in commit order. The events of a commit
//     are consecutive, and the last one for the query is marked Commit.
//  2. The filter is evaluated on both the old and the new row. A row that stops
//     matching is delivered as a [Delete] with the reason [Leave], and one that
//     starts matching as an [Insert] with the reason [Enter]. An update that
//     changes no selected column is not delivered; select _seq or _updated to
//     receive every update. Appended text is delivered as an [Append] if the
//     query selects the column unmodified, along with the whole primary key.
//  3. A subscription that resumes from a cursor receives exactly the changes
//     that it missed, even after a restart. If the cursor is inside a commit
//     that has more events for the query, it resumes at the start of that
//     commit. If history no longer reaches back to the cursor, the subscriber
//     receives a [Resync] and a new snapshot.
//  4. Publishing never waits for a subscriber. Queued events are limited per
//     subscriber, per socket and in total. A subscriber that exceeds a limit is
//     handled according to its [Policy]: it catches up from history at its own
//     pace ([Replay]), receives only the latest state of each changed row
//     ([Conflate]), or is ended with a cursor to resume from ([Disconnect]).
//
// The cursor to save is the seq of the most recent [Ready] batch, event marked
// Commit, or [Progress] message.
//
// A subscriber that limits its snapshot with LastRows receives no changes to the omitted rows.
//
// # STREAM tables
//
// The rows of a STREAM table expire, and a snapshot never includes expired rows. A subscriber that
// has such a row receives a Delete when it is removed, or an Update if a new row replaces it first.
// Expired rows are soon removed from history too, so a cursor older than the TTL results in a
// Resync. So does a cursor for which the hub can't determine whether the subscriber ever received a
// row that is being removed.
//
// # Materialized results
//
// If a query does more than filter and project rows, the hub materializes its
// result. This applies to windows (ORDER BY with LIMIT), to aggregates, and to
// other queries, which are re-evaluated when their tables change. If a query fixes columns by
// equality, changes to rows with other values don't wake it; see result_wake.go.
//
// Subscribers receive the difference between their version of the result and the current one, as a
// sequence of events to apply in order. The events have positions if the result is ordered. After
// the last one, which is marked Commit, the subscriber's result equals that of a SELECT at its Seq.
// Intermediate states are not delivered. Appended text is an [Append] if the result has a key and
// the row keeps its position; see result_append.go.
//
// A subscriber that resumes a re-evaluated query without LIMIT receives the difference since its
// cursor, if the result at the cursor can be rebuilt from history; see result_resume.go. Otherwise
// it receives a Resync, unless nothing relevant to the query has changed.
//
// # Incremental updates
//
// A re-evaluated query with a [predicate.Incremental] is usually not run in full. The hub reads the
// changes from history, and ignores those to rows that the query filters out and to columns that it
// does not read. For the others, it recomputes only the result rows with the affected keys, and
// delivers the difference at once. With ORDER BY and LIMIT, it stores a reserve of rows after the
// window, and [Subscription.LoadOlder] works as for any other window.
//
// A total over a join is stored as partial aggregates, which are updated in that way
// and then combined; see [predicate.Total].
//
// The whole statement is run, followed by a pause of Options.RerunInterval, if:
//
//   - a change may affect any row of the result;
//   - there are too many changes or keys, or history has been trimmed;
//   - the reserve of a window is used up, or OFFSET exceeds Options.WindowRows;
//   - one of the query's tables has a TTL; or
//   - a SHARED table that the query reads has changed since the last update.
//
// # Implementation
//
// The package runs no goroutines, except for the timers that end the interval between two runs of a
// re-evaluated query. Committers push: Publish builds the events for each distinct query once, with
// no lock held, and appends them to a shared list in which each live subscription has its own
// position. Subscribers pull: Notify signals that messages are available, and Poll returns them.
// Only Poll reads the store for a subscription, a bounded amount at a time, from a view that it
// releases before returning. A slow subscriber therefore holds neither a view nor a goroutine.
// Publish evaluates only cheap queries, within a budget; the subscribers of the others read each
// change from history. See publish_limit.go.
//
// A subscription first registers, then loads its snapshot page by page, then
// replays the change index from S, and becomes live once it has read everything
// that was published. A subscription that falls behind returns to the replay
// step. No change is lost in the handover, because of three invariants:
//
//   - A subscription registers before it reads.
//   - A commit is in the view before it is published.
//   - The check that nothing newer has been published is made under the lock
//     that Publish takes first.
//
// So any change that Publish did not queue is in a view that is read later, and
// a change that is in both is deduplicated by its seq.
//
// Every page of a snapshot shows the state at S: rows that have changed since are read from the
// versions in history. If those have been trimmed, the subscription restarts with a Resync.
//
// # Locking
//
// The subscriptions of each shard share one mutex, shard.mu, which is held only for a few pointer
// updates. Hub.mu guards the registry. Neither is taken while the other is held, and no callback,
// decoding or I/O happens under either. State that only Poll uses needs no lock, because a
// subscription has one poller at a time. One goroutine at a time updates a materialized result,
// taking shard.mu only briefly; other pollers wait until it is done or their context ends.
package live
