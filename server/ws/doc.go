// Package ws is the WebSocket interface: live queries and SQL over one
// connection, as JSON text frames.
//
// An idle connection costs one goroutine with the smallest stack and a 256-byte
// read buffer. Two more goroutines exist only while they have work:
//
//   - The reader parses frames, answers pings and appends messages to the inbox.
//   - The worker handles the inbox in order, and exits when it is empty. It is
//     separate so that the reader can cancel a statement when the client is lost.
//   - The writer sends the outbox, then polls the subscriptions that have
//     messages, and exits when nothing is left. A commit only queues the
//     subscription and starts the writer, so it never waits for a socket. See
//     also slow_poll.go and write_queue.go.
//
// Every queue is bounded. A full inbox blocks the reader, and a full outbox blocks
// the worker. Subscriptions are polled only as fast as the socket accepts data, so
// their backlog stays in the bounded queues of package live. A client that reads
// nothing for the write timeout is sent SLOW_CONSUMER and disconnected.
//
// The Server owns the readers and one monitor goroutine, which sends pings and
// closes expired connections. A reader owns its worker and its writer. Close waits
// for all of them.
package ws
