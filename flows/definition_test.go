package flows_test

import (
	"encoding/json"
	"testing"

	"github.com/kalamdb/kalamdb-go/flows"
)

func TestFlow_stateAsRelease04StoredIt(t *testing.T) {
	for state, paused := range map[string]bool{`{}`: false, `{"paused":true}`: true} {
		var f flows.Flow
		err := json.Unmarshal([]byte(`{"paused":true,"stopped":"this flow uses features of release 0.3","state":`+state+`}`), &f)
		if err != nil || f.Paused != paused || f.Stopped != "" {
			t.Errorf("%s: paused is %t, and stopped %q: %v", state, f.Paused, f.Stopped, err)
		}
	}
}
