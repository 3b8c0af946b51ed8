package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

const (
	pastCounters = "app.*.c AS OF TIMESTAMP NOW() - INTERVAL 3 SECOND"
	counterSums  = "SELECT _owner, COUNT(*), SUM(n), SUM(CRC32(CONCAT(id, v))) FROM %s GROUP BY 1 ORDER BY 1"
)

// withPast has counters without HISTORY, whose owners use the same keys for different values.
func withPast(t *testing.T) (b *bench, move func(time.Duration)) {
	t.Parallel()
	o := engine.Options{Shards: 2}
	o.Now, move = enginetest.Clock(time.Date(2027, 1, 5, 10, 0, 0, 0, time.UTC))
	b = withProfiles(t, t.TempDir(), o)
	b.withCounters(3, 4)
	b.Run(inRoom(alice), counterRows(1100)) // takes two steps
	b.wantJob(root, "completed", "UPDATE app.*.c SET v = _owner, n = id % 50")
	b.RunJob("FLUSH TABLE app.c", "completed")
	return b, move
}

func TestEngine_RepairAllOwners(t *testing.T) {
	b, move := withPast(t)
	want := b.Rows(root, fmt.Sprintf(counterSums, "app.*.c"))
	expand := strings.NewReplacer("PAST", pastCounters, "SAME", "o._owner = c._owner AND o.id = c.id").Replace
	for _, statements := range [][]string{{
		"UPDATE app.*.c SET v = CONCAT(v, 'oops')",
		"UPDATE app.*.c JOIN PAST o ON SAME SET c.v = o.v",
		"UPDATE app.*.c JOIN PAST AS o USING (_owner, id) SET v = o.v WHERE c.v <> o.v",
		"UPDATE PAST o, app.*.c SET c.v = o.v WHERE (o._owner, o.id) = (c._owner, c.id)",
		"UPDATE PAST o LEFT JOIN app.*.c ON SAME SET c.v = o.v",
		"UPDATE app.*.c JOIN (SELECT * FROM PAST) o ON SAME SET c.v = o.v",
		"WITH o AS (SELECT _owner, id, v FROM PAST) UPDATE app.*.c JOIN o ON SAME SET c.v = o.v",
		"UPDATE app.*.c SET v = (SELECT v FROM PAST o WHERE SAME) WHERE EXISTS (SELECT 1 FROM PAST o WHERE SAME)",
		"REPLACE INTO app.*.c SELECT * FROM PAST",
		"INSERT INTO app.*.c SELECT * FROM PAST ON DUPLICATE KEY UPDATE v = VALUES(v)",
	}, {
		"DELETE FROM app.*.c WHERE id <> 7",
		"INSERT IGNORE INTO app.*.c SELECT * FROM PAST",
		"INSERT INTO app.*.c SELECT * FROM PAST o WHERE NOT EXISTS (SELECT 1 FROM app.*.c WHERE SAME)",
		"INSERT INTO app.*.c SELECT o.* FROM PAST o LEFT JOIN app.*.c USING (_owner, id) WHERE c.id IS NULL",
	}, {
		"INSERT INTO app.*.c VALUES ('u1', 9, 1, ''), ('room', 5000, 1, '')",
		"DELETE FROM app.*.c WHERE NOT EXISTS (SELECT 1 FROM PAST o WHERE SAME)",
		"DELETE c FROM app.*.c LEFT JOIN PAST o ON SAME WHERE o.id IS NULL",
	}} {
		for _, repair := range statements[1:] {
			t.Log(repair)
			move(5 * time.Second)
			b.wantJob(root, "completed", statements[0])
			b.Want(root, want, fmt.Sprintf(counterSums, pastCounters))
			b.wantJob(root, "completed", expand(repair))
			b.Want(root, want, fmt.Sprintf(counterSums, "app.*.c"))
		}
	}
	for _, sql := range []string{
		"UPDATE app.*.c JOIN PAST o USING (id) SET c.v = o.v",
		"UPDATE app.*.c SET v = (SELECT v FROM PAST o WHERE o._owner = _owner AND o.id = c.id)",
		"UPDATE app.*.c JOIN app.*.p o ON SAME SET c.v = '', o.name = ''",
		"INSERT INTO app.*.c SELECT * FROM PAST o WHERE NOT EXISTS (SELECT 1 FROM app.*.c WHERE c._owner = o._owner)",
	} {
		b.Fails(root, fault.Unsupported, expand(sql))
	}
}

func TestEngine_PastOfAllOwnersLimits(t *testing.T) {
	b, move := withPast(t)
	for _, who := range []engine.Identity{alice, service, as(root, "alice")} {
		b.Fails(who, fault.PermissionDenied, "SELECT * FROM app.*.p AS OF TIMESTAMP NOW(6)")
	}
	const repair = "REPLACE INTO app.*.c SELECT * FROM app.*.c AS OF TIMESTAMP "
	for _, at := range []string{"NOW(6)", "NOW() + INTERVAL 3 SECOND", "'1960-01-01'", "'9999-01-01'"} {
		b.Fails(root, fault.ValueOutOfRange, repair+at)
	}
	move(5 * time.Second)
	for _, sql := range []string{repair + "@t", "UPDATE app.*.c SET v = @t"} {
		connectMySQL(t, b.DB, root).failsWith("session's variables", "SET @t = '2027-01-05 10:00:03'; "+sql)
	}
	b.wantJob(root, "completed", "DELETE FROM app.*.c")
	const count = "SELECT COUNT(*) FROM app.*.c AS OF TIMESTAMP '2027-01-05 10:00:03'"
	b.Want(root, "1112", count)
	move(100 * 24 * time.Hour)
	if err := b.DB.TrimHistory(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.Fails(root, fault.ValueOutOfRange, count) // although no owner is left
	b.Fails(root, fault.ValueOutOfRange, repair+"'2027-01-05 10:00:03'")
}

// A job that never ends holds back the repair until the server has restarted and time has passed.
func TestEngine_DelayedRepair(t *testing.T) {
	for delay, want := range map[time.Duration]string{
		time.Minute: "completed 1112 rows", 100 * 24 * time.Hour: "is incomplete before",
	} {
		t.Run(delay.String(), func(t *testing.T) {
			b, move := withPast(t)
			b.Run(root, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY)")
			b.Run(root, "INSERT INTO app.s SELECT id FROM app.room.c")
			move(5 * time.Second)
			b.wantJob(root, "completed", "DELETE FROM app.*.c")
			endless := b.Job(root, "INSERT INTO app.*.c (_owner, id) SELECT 'u0', a.id FROM app.s a, app.s b, "+
				"app.s c, app.s d WHERE a.id + b.id + c.id + d.id < 0")
			repair := b.Job(root, "INSERT INTO app.*.c SELECT * FROM "+pastCounters)
			b.Close()
			move(delay)
			b.Open()
			if err := b.DB.TrimHistory(t.Context()); err != nil {
				t.Fatal(err)
			}
			b.Run(root, "KILL JOB '"+endless+"'")
			if got := b.finished(repair); !strings.Contains(got, want) {
				t.Errorf("the repair ended as %q, want %q", got, want)
			}
		})
	}
}
