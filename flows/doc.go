// Package flows runs work that follows data: statements, calls and waits, one after another, when
// a row changes, at a time, or when the server has done something.
//
// A flow is a consumer of the journal. It keeps a cursor in each shard and continues from there
// after a crash. It repeats what it did since then under the same request ids, which the shard of
// the effect remembers beside the rows, so each effect in the database happens once.
//
// The leader of a shard takes its lease (lead.go) and reads its journal (shard.go). Each flow with
// something to do there has a stream (stream.go), which turns changes into runs (event.go), has
// workers do their steps (work.go, step.go) and stores the outcome (keep.go).
//
// See docs/flows.md, docs/format/flows.md and docs/adr/0030-flows.md.
package flows
