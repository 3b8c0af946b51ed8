package flows

import (
	"encoding/json"
	"slices"

	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// A single server can be rolled back to release 0.2, which ignores the members of a definition that
// it does not know: it would run a step without its condition, for example. So a flow that needs
// them is stored as paused and stopped, and its real state is in a member that 0.2 ignores.

const needsRelease03 = "this flow uses features of release 0.3, and continues after the upgrade; " +
	"don't change or resume it with this release, which would lose those features"

// plainFlow is a Flow without its methods for JSON.
type plainFlow Flow

// storedFlow is the document of a flow.
type storedFlow struct {
	plainFlow
	State *flowState `json:"state,omitempty"`
}

type flowState struct {
	Paused  bool   `json:"paused,omitempty"`
	Stopped string `json:"stopped,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (f *Flow) MarshalJSON() ([]byte, error) {
	doc := storedFlow{plainFlow: plainFlow(*f)}
	if f.Version.needs03() || slices.ContainsFunc(f.Past, Version.needs03) {
		doc.State = &flowState{f.Paused, f.Stopped}
		doc.Paused, doc.Stopped = true, needsRelease03
	}
	return json.Marshal(&doc)
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *Flow) UnmarshalJSON(text []byte) error {
	doc := storedFlow{plainFlow: plainFlow(*f)}
	if err := json.Unmarshal(text, &doc); err != nil {
		return err
	}
	if *f = Flow(doc.plainFlow); doc.State != nil {
		f.Paused, f.Stopped = doc.State.Paused, doc.State.Stopped
	}
	return nil
}

// needs03 reports whether release 0.2 would misread a version.
func (v Version) needs03() bool {
	if v.Each != nil || action.HasOwner(v.Action) || v.Final != "" || v.Rate != "" {
		return true
	}
	if v.Cron != "" {
		if times, err := v.times(); err == nil && times.NewSyntax() != "" {
			return true
		}
	}
	// Only 0.3 records the role. A URL with ${name} that 0.2 has stored is plain text to it.
	return v.Role != "" &&
		slices.ContainsFunc(v.Steps, func(s ast.FlowStep) bool { return newFeatureOf(&s) != "" })
}
