// Package conformance checks that the clients in every language follow the protocol, by playing
// the scenarios in its folder to them. It also checks the scenarios against a real server.
package conformance
