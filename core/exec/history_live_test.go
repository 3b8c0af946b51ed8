package exec_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

func TestUndo_reachesLiveQueries(t *testing.T) {
	h := newHistoryFixture(t)
	h.write(alice, "", "INSERT INTO chat.lists VALUES (1, 'edited'), (2, 'deleted')")
	h.write(alice, "a", "UPDATE chat.lists SET name = 'new' WHERE id = 1; "+
		"DELETE FROM chat.lists WHERE id = 2; INSERT INTO chat.lists VALUES (3, 'added')")
	sub, err := h.DB.Subscribe(t.Context(), alice,
		engine.Subscription{SQL: "SELECT id, name FROM chat.lists", Notify: func() {}})
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Close(live.Unsubscribed)
	var ready bool
	var events []string
	poll := func() {
		messages, _, err := sub.Poll(t.Context(), 100)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range messages {
			switch m := m.(type) {
			case live.Batch:
				ready = !m.HasMore
			case live.Changed:
				values := slices.Concat(m.Rows, m.Old)[0]
				events = append(events, fmt.Sprint(values[0].Text(), " ", values[1].Text(), " ", len(m.Old), len(m.Rows)))
			}
		}
	}
	testkit.Eventually(t, "the snapshot arrives", func() bool { poll(); return ready })
	if _, err := h.send(alice, engine.Request{SQL: "DELETE FROM chat.lists", DryRun: true}); err != nil {
		t.Fatal(err)
	}
	h.Run(alice, "UNDO CHANGES LABEL 'a'")
	testkit.Eventually(t, "the undo arrives", func() bool { poll(); return len(events) >= 3 })
	slices.Sort(events)
	// Each event ends with its numbers of old and new rows.
	if want := []string{"1 edited 1 1", "2 deleted 0 1", "3 added 1 0"}; !slices.Equal(events, want) {
		t.Errorf("got %q, want %q", events, want)
	}
}
