// Package textcache is the cache for anything that is keyed by or built from a user's text, such as
// parsed statements, plans and tokens. It is bounded in bytes, and one user can't flush it.
//
// A substring keeps the whole string in memory, so a short name can pin a request of megabytes
// without any count showing it. The cache therefore copies the strings in its keys, and
// [Cache.Load] builds a value from that copy:
//
//	parses := textcache.New[string](textcache.Options[*Tree]{Bytes: 8 << 20})
//	tree, err := parses.Load(user, text, parse)
//
// A caller of [Cache.Put] must build the value from copies itself.
//
// # Sizes
//
// By default the cache measures a value with [SizeOf], which follows pointers, slices, maps and
// interfaces. It can't see what a closure has captured, or state that is filled in later. For such
// values, add an estimate in [Options.Size]. A [Sizer] leaves out types that belong to someone
// else, such as table definitions. Plans and compiled expressions are mostly closures: package
// sql/engine measures them with its function compiledBytes, which includes their folded constants.
//
// # Eviction
//
// An entry counts against the user who added it, although everyone may read it. A full cache
// evicts from the user who holds the most bytes, so a flood of new texts pushes out only its
// sender's entries, and a single user can still fill an otherwise empty cache. Among that user's
// entries, the oldest goes first, unless it was read since its last turn. A full cache also drops
// the entries that nobody has read for a minute or more, or else users who have left would keep
// their shares forever.
//
// The package starts no goroutines.
package textcache
