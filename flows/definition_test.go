package flows_test

import (
	"encoding/json"
	"strings"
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

func TestCreateFlow_WhenWithSessionFunction(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	_, err := s.Query(t.Context(), root,
		"CREATE FLOW app.f ON INSERT OF app.t WHEN CURRENT_GROUP() = 'g' DO (SELECT 1)")
	if err == nil || !strings.Contains(err.Error(), "EVENT.owner") || strings.Contains(err.Error(), "CHECK") {
		t.Errorf("got %v", err)
	}
}
