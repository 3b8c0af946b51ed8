// Package flows runs durable workflows inside a KalamDB engine. A flow is a sequence of
// statements, HTTP calls and waits that is triggered by a row change, a schedule or a
// server action such as a backup.
//
// To enable flows and topics, pass [Open] to the engine:
//
//	db, err := engine.Open(dir, engine.Options{Flows: flows.Open(flows.Options{})})
//
// Then define flows in SQL with CREATE FLOW, or write their steps in Go with
// [Register].
//
// # Guarantees
//
// A flow reads changes from the journal and stores a cursor for each shard. After a
// crash it resumes from that cursor and repeats its statements with the same request
// ids. A shard stores request ids together with the rows, so each effect in the
// database happens exactly once. HTTP calls and [Step] functions run at least once.
//
// # Implementation
//
// The leader of a shard takes its lease and reads its changes (shard*.go). Each
// flow with work in that shard has a stream (stream*.go), which turns changes into
// runs (trigger*.go), hands them to workers and stores the outcomes. A worker
// executes the steps of one run (step*.go, generate*.go). README.md lists all files.
//
// See docs/background/flows.md, docs/format/flows.md and docs/adr/0030-flows.md.
package flows
