// Package system is the system test: it combines the workloads in its folders with the faults and
// topologies of package harness. See README.md. It has only tests.
package system
