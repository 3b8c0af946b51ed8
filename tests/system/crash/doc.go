// Package crash holds directed tests that kill a server during backups, restores, uploads, flows
// and the use of topics. Random combinations of workloads and faults are in tests/system.
package crash
