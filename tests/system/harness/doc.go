// Package harness runs workloads against real servers while it causes faults. A Scenario names a
// topology, workloads and a list of faults, in any combination. The package knows no feature of the
// database: the workloads send the requests and judge the answers.
//
// A run has one phase for each fault. Each fault is healed, and the cluster has settled, before the
// next phase begins. All random choices come from the scenario's seed, so a replay makes the same
// choices, although the servers' timing differs.
//
// Run owns the processes, goroutines, network devices and mounts that it creates, and has removed
// them when it returns.
package harness
