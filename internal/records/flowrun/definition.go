package flowrun

import (
	"encoding/json"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/jsondoc"
)

// Definition has the fields of the public flows.Flow that backups use, which
// also work without the flows module. That type documents them, and a test
// there compares the two. Edit it as a jsondoc.Lossless.
type Definition struct {
	ID        int               `json:"id"`
	Namespace ident.NamespaceID `json:"namespace"`
	Name      string            `json:"name"`
	Version
	Begun        clock.Seq                   `json:"begun"`
	Stopped      string                      `json:"stopped,omitempty"`
	Scheduled    time.Time                   `json:"scheduled,omitzero"`
	Replay       int                         `json:"replay,omitempty"`
	Replayed     clock.Seq                   `json:"replayed,omitempty"`
	ReplayedAt   clock.Seq                   `json:"replayed_at,omitempty"`
	Past         []jsondoc.Lossless[Version] `json:"past,omitempty"`
	Secrets      map[string][]byte           `json:"secrets,omitempty"`
	RestoredRuns bool                        `json:"restored_runs,omitempty"`
	State        *FlowState                  `json:"state,omitempty"`
}

// FlowState is the real state of a flow that release 0.3 or 0.4 stored as paused
// and stopped, so that 0.2 would not run it.
type FlowState struct {
	Paused  bool   `json:"paused,omitempty"`
	Stopped string `json:"stopped,omitempty"`
}

// Version is to flows.Version what Definition is to flows.Flow.
type Version struct {
	Number int          `json:"version"`
	From   clock.Seq    `json:"from"`
	By     ident.UserID `json:"by,omitempty"`
	As     ident.UserID `json:"as,omitempty"`
	Table  struct {
		Namespace ident.NamespaceID
		Name      ident.TableName
	}
	Cron, Action   string
	Signature      json.RawMessage `json:",omitempty"`
	Steps          json.RawMessage `json:"steps,omitempty"`
	StreamInterval time.Duration   `json:"stream_interval,omitempty"`
}

// FullName returns "namespace.name".
func (d Definition) FullName() string { return string(d.Namespace) + "." + d.Name }

// Versions returns the current version and the earlier ones, which the caller may edit.
func (d *Definition) Versions() []*Version {
	all := []*Version{&d.Version}
	for i := range d.Past {
		all = append(all, &d.Past[i].Value)
	}
	return all
}

// IsStopped reports whether the flow can't continue.
func (d *Definition) IsStopped() bool {
	if d.State != nil {
		return d.State.Stopped != ""
	}
	return d.Stopped != ""
}

// TableName returns the full name of the table that the version follows.
func (v *Version) TableName() string {
	return string(v.Table.Namespace) + "." + string(v.Table.Name)
}

// RestoredMark is the member that a restore adds to accounts and members of
// groups, so that flows don't take them for new ones.
type RestoredMark struct {
	Restored bool `json:"restored"`
}
