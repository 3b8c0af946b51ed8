// Package engine is the query engine. It runs SELECT, INSERT, UPDATE and DELETE over the tables
// of a catalogue snapshot, and compiles live queries and CHECK constraints. A write changes
// nothing by itself: it returns a writeset.Set, which the caller commits.
//
// A statement passes through these packages under sql/internal:
//
//	syntax  text to tokens, a shape, and on a cache miss a syntax tree
//	bind    names and types, to a logical plan (rel) of typed expressions (expr)
//	opt     access paths and join order, to a physical plan
//	run     operators, which read tables through scan
//	dml     write sets and constraints
//
// # The plan cache
//
// Plans are cached by the statement's shape, which is its text without literals. A plan is
// immutable and holds nothing that belongs to a user, a transaction or a row. Each execution
// therefore checks again that
//
//   - the catalogue still has the very definitions that the plan was made for;
//   - the literals and parameters pass the plan's guards, such as for their types;
//   - the caller may use each table, and which owner's rows its name means;
//   - the plan's indexes are complete in the execution's view.
//
// The cache is bounded in bytes; see compiledBytes and package textcache.
//
// An Engine starts no goroutines and is safe for concurrent use.
package engine
