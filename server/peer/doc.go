// Package peer is how the nodes of a cluster talk to each other: the greeting by which they
// find out whether they belong together, calls of functions, files of the cold tier and lists
// of live queries. All of it goes over mutual TLS between two nodes.
//
// What it sends and answers is the business of package core/remote and of those that stand on
// it. The listener lets in nodes only, which hold the secrets that identities are made with.
//
// The package owns no goroutine beyond its calls, but for the connections that
// net/http and package nodecalls keep; Close lets go of them.
package peer
