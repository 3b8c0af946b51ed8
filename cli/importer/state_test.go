package importer // the state is not exported, and Run can't write an old one

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestState_refusesToResumeWhenRowsCouldDouble(t *testing.T) {
	for _, c := range []struct {
		version            int
		age                time.Duration
		running, generated bool
		want               string
	}{
		{stateVersion, 0, true, true, "<nil>"},
		{stateVersion, 24 * time.Hour, true, true, "more than a day ago"},
		{1, 0, true, true, "an earlier release"},
		{1, 0, true, false, "<nil>"},
		{1, 0, false, true, "<nil>"},
		{stateVersion + 1, 0, false, false, "cannot read"},
	} {
		o := &Options{State: filepath.Join(t.TempDir(), "state")}
		text := fmt.Sprintf(`{"version": %d, "table": "7", "running": %t, "saved": %q}`,
			c.version, c.running, time.Now().Add(-c.age).Format(time.RFC3339))
		if err := os.WriteFile(o.State, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := loadState(o, "7")
		if err == nil {
			err = s.lost(c.generated)
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestState_marksItsRequestsAsAnImport(t *testing.T) {
	if s, err := loadState(&Options{}, "7"); err != nil || !strings.HasPrefix(s.ID, "kalam-import-") {
		t.Errorf("got %+v, %v", s, err)
	}
}
