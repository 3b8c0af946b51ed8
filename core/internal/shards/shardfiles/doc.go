// Package shardfiles keeps the files of a shard complete: its segments, uploads and exports. The
// log replicates only the records that name them, so in a folder storage each replica has to fetch
// its own copies.
//
// One walk over these records serves four purposes: a node fetches the files that it lacks, the
// replicas confirm that they are complete before another one retires, a former replica deletes its
// copies, and the scrub verifies checksums. The invariants are:
//
//   - Bytes are stored only after they have matched a checksum from the log.
//   - A node deletes a file that is in use only after every replica has verified its own copy.
//   - A file is lost only if every node has answered that it has no intact copy, except for leaving
//     nodes that have failed to answer for a long time. Lost files are reported, and delay nothing.
//
// The package does not know the formats of the records; see Index. Its goroutines end before the
// call that started them returns. See docs/adr/0058-files-of-a-replica.md.
package shardfiles
