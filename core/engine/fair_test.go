package engine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/live"
)

// Compiling a live query computes its constants, which can take as long as any statement.
func TestEngine_Subscribe_isLimitedAndCounted(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, Limits: exec.Limits{StatementTimeout: time.Second}})
	b.Chat()
	slow := "SELECT id FROM chat.messages WHERE conversation = (CONCAT(REPEAT('h', 8000000), 'b') LIKE '%" +
		strings.Repeat("h_", 2000) + "b%')"
	if _, err := b.DB.Subscribe(t.Context(), bob, engine.Subscription{SQL: slow}); !fault.Is(err, fault.StatementTimeout) {
		t.Errorf("subscribing gives %v", err)
	}
	b.Want(root, "true", "SELECT total_ms > 900 FROM system.user_stats WHERE user_id = 'bob'")
}

func TestEngine_Subscribe_limitsOfUser(t *testing.T) {
	t.Parallel()
	now, _ := enginetest.Clock(time.Now())
	for setting, c := range map[string]struct {
		opts engine.Options
		code fault.Code
	}{
		"limits.user.requests": {engine.Options{UserLimits: limit.Limits{Requests: 3}}, fault.RateLimitExceeded},
		"live.subscriptions":   {engine.Options{Live: live.Options{MaxTotal: 4}}, fault.SubscriptionLimit},
	} {
		c.opts.Storage, c.opts.Now = engine.Memory, now
		b := open(t, "", c.opts)
		b.Chat()
		subscribe := func(id engine.Identity) error {
			s, err := b.DB.Subscribe(t.Context(), id, engine.Subscription{SQL: "SELECT * FROM chat.messages"})
			if err == nil {
				t.Cleanup(func() { s.Close(live.Unsubscribed) })
			}
			return err
		}
		for range 3 {
			if err := subscribe(bob); err != nil {
				t.Fatal(err)
			}
		}
		if err := subscribe(bob); !fault.Is(err, c.code) || !strings.Contains(err.Error(), setting) {
			t.Errorf("past %s: %v", setting, err)
		}
		if err := subscribe(alice); err != nil {
			t.Errorf("another user: %v", err)
		}
	}
}
