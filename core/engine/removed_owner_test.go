package engine_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// stallingLog calls stall before it takes rows of an app's table.
type stallingLog struct {
	replica.Log
	stall func()
}

func (l stallingLog) before(c *command.Command) {
	if slices.ContainsFunc(c.Writes, func(w command.Write) bool { return w.Table >= catalog.FirstTableID }) {
		l.stall()
	}
}

func (l stallingLog) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	l.before(c)
	return l.Log.Propose(ctx, c)
}

func (l stallingLog) ProposeAll(ctx context.Context, cs []*command.Command) ([]apply.Outcome, error) {
	l.before(cs[0])
	return l.Log.ProposeAll(ctx, cs)
}

func TestEngine_writeThatOutlastsItsOwner(t *testing.T) {
	const (
		insert = "INSERT INTO app.t VALUES (1)"
		reuse  = "DROP USER 'alice'; CREATE USER 'alice' PASSWORD 'wonderland' ROLE user"
	)
	forAlice := engine.Identity{Caller: "root", Role: ident.RoleSystem, As: "alice"}
	inRoom := engine.Identity{Caller: "root", Role: ident.RoleDBA, Group: "room"}
	for name, c := range map[string]struct {
		id             engine.Identity
		sql, meanwhile string
		want           fault.Code
	}{
		"a statement":   {alice, insert, reuse, fault.UserNotFound},
		"on her behalf": {forAlice, insert, reuse, fault.UserNotFound},
		"an import":     {owner.As("alice"), insert, reuse, fault.UserNotFound},
		"a call":        {forAlice, "CALL app.p()", reuse, fault.UserNotFound},
		"a transaction": {alice, "BEGIN; " + insert + "; COMMIT", reuse, fault.TransactionConflict},
		"a group": {inRoom, "BEGIN; " + insert + "; COMMIT", "DROP GROUP 'room'; CREATE GROUP 'room'",
			fault.TransactionConflict},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // the removal waits a minute for the statement
				f := enginetest.New(t, "", engine.Options{Storage: engine.Memory})
				f.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY); CREATE GROUP 'room';"+
					"CREATE USER 'alice' PASSWORD 'wonderland' ROLE user; CREATE PROCEDURE app.p() DO ("+insert+");"+
					"GRANT EXECUTE ON PROCEDURE app.p TO user")
				synctest.Wait()
				w := f.DB.Files().Exec.Commits
				w.Tables = w.Over(stallingLog{w.Log, sync.OnceFunc(func() { f.Run(root, c.meanwhile) })})
				f.Fails(c.id, c.want, c.sql)
				f.Want(c.id, "0", "SELECT COUNT(*) FROM app.t")
				f.Run(c.id, c.sql)
				f.Want(c.id, "1", "SELECT COUNT(*) FROM app.t")
			})
		})
	}
}
