// Package timelimit holds the real-time limits of tests and their fixtures.
//
// A limit here only ends a test that hangs. It says nothing about speed, so it is generous enough
// for a starved machine. If one is too short, raise it here. A test sets its own limit only if that
// limit is its subject. The package starts no goroutines.
package timelimit

import (
	"cmp"
	_ "embed"
	"strings"
	"time"
)

const (
	// Patience bounds a wait for something that normally takes seconds at most.
	Patience = Slower * 3 * time.Minute
	// Workload bounds work that takes minutes at its full size.
	Workload = Slower * 20 * time.Minute
	// Tick is the interval of Raft's timers in test clusters, which elect leaders faster than
	// real ones.
	Tick = Slower * 20 * time.Millisecond
)

// These timeouts come from server.env, for clusters of engines without servers.
var (
	Quorum  = setting("CLUSTER_QUORUM_TIMEOUT")
	Forward = setting("CLUSTER_FORWARD_TIMEOUT")
)

//go:embed server.env
var serverEnv string

// ServerEnv returns a test server's timeouts as environment variables. A test overrides one by
// listing its own value after them.
func ServerEnv() (env []string) {
	for line := range strings.Lines(serverEnv) {
		if strings.HasPrefix(line, "KALAMDB_") {
			env = append(env, strings.TrimSpace(line))
		}
	}
	return env
}

// Fill sets those of an engine's timeouts that are zero to their values in server.env.
func Fill(statement, transaction, rerun *time.Duration) {
	*statement = cmp.Or(*statement, setting("LIMITS_STATEMENT_TIMEOUT"))
	*transaction = cmp.Or(*transaction, setting("LIMITS_TRANSACTION_TIMEOUT"))
	*rerun = cmp.Or(*rerun, setting("LIVE_RERUN_TIMEOUT"))
}

func setting(name string) time.Duration {
	for _, variable := range ServerEnv() {
		text, found := strings.CutPrefix(variable, "KALAMDB_"+name+"=")
		if d, err := time.ParseDuration(text); found && err == nil {
			return d
		}
	}
	panic("server.env needs a duration for KALAMDB_" + name)
}
