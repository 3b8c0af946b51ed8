// Package replicatest has logs for tests of code that proposes commands.
package replicatest

import (
	"context"
	"errors"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

var errDead = errors.New("the coordinator is gone")

// Dying is a log that simulates a coordinator's crash: after Left proposals, all
// others fail with SHUTTING_DOWN.
type Dying struct {
	replica.Log
	Left    int  // proposals that still succeed; set it only before the first use
	Applies bool // the first proposal that fails is applied nevertheless

	mu sync.Mutex
}

// Propose implements replica.Log.
func (d *Dying) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	d.mu.Lock()
	d.Left--
	left := d.Left
	d.mu.Unlock()
	if left >= 0 {
		return d.Log.Propose(ctx, c)
	}
	if left == -1 && d.Applies {
		if _, err := d.Log.Propose(ctx, c); err != nil {
			return apply.Outcome{}, err
		}
	}
	// SHUTTING_DOWN stops the coordinator's retries, as a real crash would.
	return apply.Outcome{}, fault.Wrap(fault.ShuttingDown, errDead, "die")
}
