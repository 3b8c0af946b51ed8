package route

// How a write works
//
// This is the one description of a write's whole path, for an INSERT outside a
// transaction. UPDATE and DELETE take the same path. A transaction collects the
// plans of its statements in one node's memory, and takes steps 4 to 7 at COMMIT;
// core/replica/coordinator.go explains those that span shards.
//
// A client may give a request a unique request id, as our clients always do. It
// can then safely send the same request again, to any node.
//
// # Steps
//
//  1. Route ([Router.Run]). The request runs on the node that received it, if
//     that node has a replica of the rows' shard, and is otherwise forwarded to one
//     that has. This executing node may be the shard's leader or a follower.
//  2. Read (reading.Reader.Read). The node takes a snapshot. In a cluster, it
//     first waits until it has every acknowledged write. A simple write skips the
//     wait, since step 6 checks its rows; if its plan fails, it waits and tries again.
//  3. Plan (core/exec). If the snapshot has a record of the request id, the
//     recorded result is returned. Otherwise the query engine computes the new
//     rows, with their defaults, times and random values. It takes no locks.
//  4. Build a command (core/commit): the rows, their index entries, the request
//     id with the result, and the conditions that the plan relied on, such as
//     "this key is free" or "this row still has that version".
//  5. Propose (replica.Propose). On one server, the log syncs many commands
//     together. In a cluster, the command goes to the leader in a Raft entry,
//     which is committed once a majority of the replicas has it on disk.
//  6. Apply (core/apply). Every replica checks the request id and the
//     conditions, and then writes the whole command in one batch, or nothing.
//  7. Respond. Once the executing node has applied the command, the client
//     gets the result. Live queries and flows read the change from then on.
//
// # Invariants
//
//   - Only step 6 changes data. A statement that has not reached step 5, or whose
//     command was refused, has changed no rows, and may be planned again.
//   - Step 6 is deterministic: it depends on the shard's log alone, even for the
//     time, so all replicas accept or refuse the same commands.
//   - A write is acknowledged, and visible, only after it is durable. (One server
//     with storage.durability = "interval" gives this up for speed.)
//   - A request id is stored in the same batch as its rows, for at least a day.
//     Any later copy of the request writes nothing, and gets the recorded result.
//   - Each proposal becomes a Raft entry with a new ticket (apply.Ticket). A second
//     copy of that entry is skipped, with or without a request id.
//   - While an outcome is unknown, the server resends only the same entry, or a
//     request with an id. If it gives up, the error says that the write may commit.
//
// # Retries
//
// Seven loops above the log can repeat an INSERT. The first six are nested in this
// order, and writeInTurn calls Propose after Read. The numbers are upper limits, and
// on the executing node limits.statement_timeout (30 s) bounds them all.
//
//	Router.Run looks for a replica that accepts, for cluster.forward_timeout (10 s).
//	  This is safe if a node has refused the request or never received it. If the
//	  connection broke later, only reads and requests with an id are sent again.
//	run.doWithin waits up to 10 s for a migration that has locked the table. It
//	  also runs the statement again after a split of the shard has moved the rows
//	  (8 times), and once if this node's schema was old or lacked a table that is
//	  created on first use. Each of these errors means that nothing was written.
//	run.dispatchWithEmbeddings calls the models for the SQL function EMBED, and runs
//	  the statement again with the vectors (8 times). The earlier run stopped in step 3.
//	run.writeInTurn plans again after a condition has failed in step 6, which
//	  wrote nothing. A statement that lost a race for a row queues for that row,
//	  so it can't starve; other conflicts are retried 8 times.
//	Reader.Read plans again, up to 16 times in all, if the plan needed a shard or
//	  a schema that the snapshot had not waited for. Planning only reads.
//	run.plan plans once more if a table changed meanwhile, only on a single server.
//	replica.Propose proposes the same command again, for 9 s, while a split or an
//	  unfinished cross-shard transaction blocks its rows. Step 6 has refused it.
//
// The loops stay separate because each restarts from another step, and is safe for
// another reason. A single loop would have to repeat all steps for every cause.
//
// # When the leader dies
//
// An acknowledged write is on a majority of the replicas, so the next leader has
// it. That leader is elected within about two seconds. For a write in progress:
//
//   - If the executing node is a follower, its log proposes the same entry to the
//     new leader (proposeUntilApplied in core/raft), and the ticket prevents a
//     duplicate. The client only sees a delay. After cluster.quorum_timeout (5 s)
//     without a leader it gets NO_QUORUM, whose message says if the write may commit.
//   - If the leader was executing a forwarded request, Router.Run sends that to
//     another replica, provided that it has a request id. Without one, the client
//     gets FORWARD_FAILED, and the write may or may not have committed.
//   - If the client was connected to the leader, its connection breaks, and the
//     write may or may not have committed.
//
// After any of these failures, the client sends the request again with the same
// id. Without one, no retry is safe: a read may miss a write that is still on its way.
//
// The first copy of a request may still be on its way when the second one fails for
// good, for example on a CHECK. That error is therefore written to the log under the
// request id (commit.Writer.Conclude). Whichever reaches the log first, the write
// or the error, is the result of both copies.
//
// # The rejected design
//
// The leader could lock the rows while it plans, so that no command is ever
// refused. But a plan may read cold rows from a bucket or call a model, and other
// writers would wait for that. All planning would fall on the leaders, and their
// locks would be lost in a failover. Writes to the same row are rare when each
// user has their own rows, so checking at apply is cheaper. Replicating SQL text
// instead of rows would make every replica plan, and require every function to
// be deterministic in all releases.
