// Package official has the official Rust client, as it is published, use
// a server. The client's program is in client; make official builds and runs it.
package official
