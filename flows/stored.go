package flows

import (
	"encoding/json"
)

// plainFlow is a Flow without its methods for JSON.
type plainFlow Flow

// storedFlow is the document of a flow. Releases 0.3 and 0.4 stored some flows as paused and
// stopped, so that 0.2 would not run them, and put the real state in State.
type storedFlow struct {
	plainFlow
	State *flowState `json:"state,omitempty"`
}

type flowState struct {
	Paused  bool   `json:"paused,omitempty"`
	Stopped string `json:"stopped,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (f *Flow) MarshalJSON() ([]byte, error) { return json.Marshal((*plainFlow)(f)) }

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
