package signup

import (
	"context"
	"sync"

	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

type hookedLog struct {
	replica.Log
	before, after func()
}

func (l hookedLog) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	l.before()
	defer l.after()
	return l.Log.Propose(ctx, c)
}

// AroundNextWrite calls two functions around the next write of an account.
func (s *Service) AroundNextWrite(before, after func()) {
	log := hookedLog{s.parts.Tables.Log, sync.OnceFunc(before), sync.OnceFunc(after)}
	s.parts.Accounts = s.parts.Accounts.Over(s.parts.Tables.Over(log))
}
