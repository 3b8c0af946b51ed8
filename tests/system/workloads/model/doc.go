// Package model is the workload that compares the database with an in-memory model with history. It
// uses only the HTTP API and the folder that holds the backups.
//
// A sequence is a list of random operations on one namespace, two users, one group and their backup
// paths. Each operation sends statements, makes the same change to the model, and commits a new
// version to the history. A restore must equal the version of the moment that it reports. It may
// fail only if no backup covers the moment, or if it names an object that the sequence has damaged.
//
// Starting servers is expensive, so a run has a round of sequences, which work concurrently. Each
// fault begins in the middle of their operations. Events that affect all of them happen between
// the phases: backups of the database, and starts on an older copy of the data directory. A round
// ends with a restore on a new server.
//
// To add an operation, write a method of sequence and list it in operations. If it stores a new
// kind of data, add that to state, state.facts and sequence.observe; all restores then check it.
//
// Every step has its own random source, so a round can be repeated with only some of its sequences
// and steps. Like testing.T.Fatal, actor.fail ends the calling goroutine. Each hook waits for
// the goroutines that it starts.
package model
