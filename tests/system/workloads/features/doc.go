// Package features is the workload for the features that need no model of their own. Each one
// creates state before a fault, repeats its operations during the fault, and checks the state
// afterwards through every node.
//
// To add a feature, write a function that creates its objects and returns a script, and list it in
// all. In SQL, names and expected results, @ stands for the feature's namespace. Start the names of
// users, groups and storages with it too, because other workloads share the servers.
//
// Scripts make no random choices, so a run on one server sends every statement at least once. The
// coverage test relies on that.
//
// Features run concurrently. Like testing.T.Fatal, a failed assertion ends the calling goroutine.
// Each hook waits for the goroutines that it starts; sockets and listeners close when the run ends.
package features
