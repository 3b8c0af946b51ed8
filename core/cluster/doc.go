// Package cluster has the handshake between nodes, with their ids, addresses, certificates and
// shared key.
//
// It sends nothing itself and knows neither HTTP nor Raft: the server carries
// greetings, core/raft the log. It owns no goroutine.
package cluster
