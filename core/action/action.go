// Package action records server events, which trigger flows and appear in system.actions. Most of
// that is stored elsewhere: jobs, the audit log, runs of flows. The alarms of storages and the
// changes of nodes are stored here, by a Watcher, once for a cluster.
//
// It imports what it tells of, and starts no goroutine.
package action

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/job"
)

// Action is something that has happened.
type Action struct {
	Time    time.Time `json:"time"`
	Name    string    `json:"action"`
	Object  string    `json:"object,omitempty"` // what it is about
	Outcome string    `json:"outcome"`
	Detail  string    `json:"detail,omitempty"`
}

// The names of actions, beside those of jobs.
const (
	Any     = "any"
	Job     = "job"  // of any kind
	Flow    = "flow" // a run that was completed, or has failed
	Login   = "failed login"
	Storage = "storage alarm"
	Node    = "node change"
)

// The names of actions that belong to a user or group. Any and Job don't include them.
const (
	UserCreated  = "user created"
	MemberJoined = "member joined"
	MemberLeft   = "member left"
)

// HasOwner reports whether the actions of a name belong to a user or group.
func HasOwner(name string) bool {
	return name == UserCreated || name == MemberJoined || name == MemberLeft
}

// ofJobs are the actions of kinds of jobs.
var ofJobs = map[string]string{
	job.Flush: "flush", job.Compact: "compact", job.Backup: "backup", job.Restore: "restore",
	job.TryBackup: "backup trial", job.Export: "export", job.Import: "import", job.Cleanup: "cleanup",
}

// Names returns what may be listened to.
func Names() []string {
	return append(slices.Sorted(maps.Values(ofJobs)), Job, Flow, Login, Storage, Node, Any,
		UserCreated, MemberJoined, MemberLeft)
}

// Hears reports whether who listens to one name is told of an action with another.
func Hears(to, name string) bool {
	return to == name || !HasOwner(name) && (to == Any || to == Job && isJob(name))
}

func isJob(name string) bool {
	return !slices.Contains([]string{Flow, Login, Storage, Node}, name)
}

// OfJob returns the action of a job that has ended. ok is false for others.
func OfJob(r *job.Record) (a Action, ok bool) {
	if !r.State.Ended() {
		return a, false
	}
	a = Action{
		Time: r.Finished, Name: ofJobs[r.Kind], Outcome: string(r.State),
		Object: strings.Trim(string(r.Namespace)+"."+string(r.Table), "."),
		Detail: strings.TrimSpace(r.Message + " " + r.Error),
	}
	if a.Name == "" {
		a.Name = Job
	}
	return a, true
}

// OfLogin returns the action of an entry of the audit log about a login that has failed so often
// that later ones wait. ok is false for others.
func OfLogin(e *audit.Entry) (a Action, ok bool) {
	return Action{Time: e.Time, Name: Login, Object: string(e.Actor), Outcome: e.Outcome,
		Detail: e.Remote}, e.Kind == audit.Login
}
