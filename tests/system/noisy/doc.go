// Package noisy tests that no user can hurt the server or another user. Ten users send the most
// expensive requests that they can, while eight quiet users measure their inserts and
// notifications. The server has the limits that docs/operate/running.md recommends for a
// public app, and 1 GB of memory. `make noisy` runs that test.
//
// Shorter tests check that a timeout or KILL QUERY ends an expensive statement promptly.
package noisy
