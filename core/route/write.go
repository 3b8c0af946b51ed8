package route

// How a write works
//
// This is the one description of a write's whole path, for an INSERT outside a
// transaction. UPDATE and DELETE take the same path. A transaction collects the
// plans of its statements, and takes steps 4 to 7 at COMMIT.
//
// # Steps
//
//  1. Route ([Router.Run]). The request runs on the node that received it, if
//     that node has a replica of the owner's shard. Otherwise it is forwarded to
//     a node that has one. That node need not be the shard's leader.
//  2. Read (reading.Reader.Read). The node takes a snapshot. In a cluster, it
//     first waits until it has every acknowledged write, unless step 6 checks
//     all that the plan will rely on.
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
//  7. Respond. Once the node of step 1 has applied the command, the client
//     gets the result. Live queries and flows read the change from then on.
//
// # Invariants
//
//   - Only step 6 changes data. A statement that has not reached step 5, or whose
//     command was refused, has had no effect, and may be planned again.
//   - Step 6 is deterministic: it depends on the shard's log alone, so all
//     replicas accept or refuse the same commands.
//   - A write is acknowledged, and visible, only after it is durable. (One server
//     with storage.durability = "interval" gives this up for speed.)
//   - A request id is stored in the same batch as its rows, for at least a day.
//     A second copy of the request writes nothing, and gets the first result.
//   - A Raft entry has a ticket (apply.Ticket), which the shard remembers. A
//     second copy of the entry is skipped, with or without a request id.
//   - If the outcome is unknown, the server repeats a write only under its
//     request id or its ticket. Otherwise the error says that it may have committed.
//
// # Retries
//
// Seven loops can repeat an INSERT. Each runs inside the one above it, except
// that Propose follows Read. All but the first end with the statement's time
// limit (limits.statement_timeout, 30 s).
//
//	Router.Run tries the other replicas, for cluster.forward_timeout (10 s).
//	  This is safe if a node has refused the request or never received it. If the
//	  connection broke later, only reads and requests with an id are sent again.
//	run.doWithin waits up to 10 s for a migration that has locked the table. It
//	  also runs the statement again after a split has moved the rows (8 times),
//	  and once if this node's catalogue was old or lacked a table of files. This
//	  is safe because each of these errors means that nothing was written.
//	run.dispatchWithEmbeddings calls the models of EMBED, and runs the statement
//	  again with their vectors (8 times). The earlier run stopped in step 3.
//	run.writeInTurn plans again after a condition has failed in step 6, which
//	  wrote nothing. A statement that lost a race for a row queues for that row,
//	  so it can't starve; other conflicts are retried 8 times.
//	Reader.Read plans again, up to 16 times in all, if the plan needed a shard or
//	  a schema that the snapshot had not waited for. Planning only reads.
//	run.plan does that for a single server, once, if a table changed meanwhile.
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
//   - If the statement runs on a follower, the log itself proposes the same entry to
//     the new leader (proposeUntilApplied in core/raft), and the ticket prevents a
//     duplicate. The client only sees a delay. If no leader has committed it after
//     cluster.quorum_timeout (5 s), the client gets NO_QUORUM, which says whether the
//     write may still commit.
//   - If it was forwarded to the leader, Router.Run sends it to another replica,
//     provided that it has a request id. Without one, the client gets
//     FORWARD_FAILED, and the write may or may not have committed.
//   - If the client was connected to the leader, its connection breaks. It must
//     send the request to another node with the same id, as our clients do.
//
// The first copy of a request may still be on its way when the second one fails,
// for example on a CHECK. That error is therefore recorded under the request id
// (commit.Writer.Conclude), so the first copy can't commit after the client has
// been told of a failure.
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
