package readset

import "github.com/kalamdb/kalamdb-go/commons/ident"

// Own holds the reads of a client's own statement, as opposed to those of policies and definers'
// procedures. See docs/adr/0079-read-then-write.md.
type Own struct {
	// Set has what a write has read of its owner's rows, apart from the search for its targets.
	Set
	// Ranges adds that search, and locking reads. It is set before the statement runs.
	Ranges bool
	// OnLeader is set if the write runs on the node to which all others of its owner are sent.
	OnLeader bool
	// Exclusive has the spans for which two statements should wait for each other, with the bounds
	// that were searched, however early the scan ended.
	Exclusive Set
	// RowsRead counts the rows that the writes with such reads have scanned.
	RowsRead int64
	// Router, if not nil, is asked before a write reads.
	Router Router
}

// Router decides where writes that read an owner's rows run.
type Router interface {
	// Route reports whether this node is the usual one, or returns an error that forwards the
	// statement.
	Route(owner ident.UserID) (onLeader bool, err error)
}

// Reads is like Set.All, but o may be nil.
func (o *Own) Reads() []*Read {
	if o == nil {
		return nil
	}
	return o.All()
}
