package readset

import "github.com/kalamdb/kalamdb-go/commons/ident"

// Own holds the reads of a client's own statement, as opposed to those of policies and definers'
// procedures. See docs/adr/0079-read-then-write.md.
type Own struct {
	// Set has what a write has read of its owner's rows, apart from the search for its targets.
	Set
	// Ranges adds that search, and locking reads. It is set before the statement runs.
	Ranges bool
	// Exclusive has the spans for which two statements should wait for each other, with the bounds
	// that were searched, however early the scan ended.
	Exclusive Set
	// Router, if not nil, is asked before a write reads.
	Router Router
}

// Router decides where writes that read an owner's rows run.
type Router interface {
	// Route returns an error that forwards the statement, or nil if it runs on this node.
	Route(owner ident.UserID) error
}

// Reads is like Set.All, but o may be nil.
func (o *Own) Reads() []*Read {
	if o == nil {
		return nil
	}
	return o.All()
}
