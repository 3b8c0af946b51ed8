package crash_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

const owners = 7

// mostLost is what a continuous backup may lack when its machine dies.
const mostLost = time.Second

// TestBackup ends the server without warning while it makes a continuous backup, and again while it
// restores. Another server has all that was answered a second before the end, and each pair of rows
// that was written together. It is serial because it measures time.
func TestBackup(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	place := t.TempDir()
	s := testkit.Start(t)
	root := s.Root()
	testkit.Must(t, root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+place+"')")
	testkit.Must(t, root, "CREATE NAMESPACE a")
	testkit.Must(t, root, "CREATE TABLE a.own (id INT PRIMARY KEY)")
	testkit.Must(t, root, "CREATE SHARED TABLE a.all (id INT PRIMARY KEY) WITH (ACCESS = 'public')")
	waitFor(t, root, "BACKUP DATABASE TO STORAGE 'safe' CONTINUOUS")
	n := 0
	answered := make(map[int]time.Time)
	for range 2 {
		end := time.Now().Add(time.Second + time.Duration(r.Int64N(int64(time.Second))))
		for time.Now().Before(end) {
			testkit.Must(t, root, fmt.Sprintf("BEGIN; INSERT INTO a.u%d.own VALUES (%[2]d); "+
				"INSERT INTO a.all VALUES (%[2]d); COMMIT", n%owners, n))
			answered[n] = time.Now()
			n++
		}
		killed := time.Now()
		s.CrashAndRestart(t)
		root = s.Root()
		other := testkit.Start(t)
		to := other.Root()
		testkit.Must(t, to, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+place+"')")
		testkit.Must(t, to, "RESTORE DATABASE FROM STORAGE 'safe'")
		for range r.IntN(50) { // somewhere in the restore
			testkit.Must(t, to, "SELECT 1")
		}
		other.CrashAndRestart(t)
		to = other.Root()
		testkit.Eventually(t, "the restore to go on to its end", func() bool {
			got := testkit.Must(t, to, "SELECT status FROM system.jobs WHERE kind = 'restore'").Strings()
			return len(got) == 1 && got[0][0] == "completed"
		})
		has := make(map[string]int)
		tables := []string{"a.all"}
		for i := range owners {
			tables = append(tables, fmt.Sprintf("a.u%d.own", i))
		}
		for _, table := range tables {
			for _, row := range testkit.Must(t, to, "SELECT id FROM "+table).Strings() {
				has[row[0]]++
			}
		}
		for id, rows := range has {
			if rows != 2 {
				t.Errorf("row %s is in one table only", id)
			}
		}
		for id, at := range answered {
			if has[strconv.Itoa(id)] == 0 && killed.Sub(at) > mostLost {
				t.Errorf("row %d is lost, which was answered %s before the end", id, killed.Sub(at))
			}
		}
	}
}

// waitFor runs a statement that starts a job, and waits for that.
func waitFor(t *testing.T, c *blackbox.Client, sql string) {
	t.Helper()
	started := testkit.Must(t, c, sql)
	for _, column := range started.Schema {
		if column.Name == "job_id" {
			testkit.Must(t, c, "WAIT FOR JOB $1", started.Rows[0][column.Index])
			return
		}
	}
	t.Fatalf("%s started no job: %+v", sql, started)
}
