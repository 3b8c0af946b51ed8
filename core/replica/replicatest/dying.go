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

// Dying is a log that a coordinator proposes to and that dies after some proposals.
// The one it dies at is applied or not, and never answered.
type Dying struct {
	replica.Log
	Left    int // proposals that are answered; not to be changed once it is used
	Applies bool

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
	// Retries are in vain: the process that would make them is gone.
	return apply.Outcome{}, fault.Wrap(fault.ShuttingDown, errDead, "die")
}
