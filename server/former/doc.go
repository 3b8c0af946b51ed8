// Package former speaks with nodes of release 0.1. Those nodes forward requests to the clients' API
// of other nodes, and subscribe to live queries over WebSockets.
//
// Their results come as JSON and are read back by the types of their columns. One larger than
// limits.result_size is refused there, also where rows are to be streamed.
//
// Deprecated: the server no longer uses it. Nodes call each other through package core/route.
package former
