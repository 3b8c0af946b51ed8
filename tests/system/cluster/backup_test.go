package cluster_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// Accounts of a bank: users whose rows are on several shards.
const (
	holders = 6
	deposit = 100
)

// TestCluster_Backup makes backups of a cluster while money goes from one shard to another, and
// restores them into the cluster and into a server alone: no transfer is there by half.
func TestCluster_Backup(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 3)
	root, place := c.Root(1), t.TempDir()
	testkit.Must(t, root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+place+"')")
	testkit.Must(t, root, "CREATE NAMESPACE bank")
	testkit.Must(t, root, "CREATE TABLE bank.money (id INT PRIMARY KEY, n INT)")
	for i := range holders {
		testkit.Must(t, c.User(1, "h"+strconv.Itoa(i)), fmt.Sprintf(
			"INSERT INTO bank.money VALUES (1, %d)", deposit))
	}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for n := range 3 {
		wg.Go(func() {
			from := c.Root(1 + n)
			for ctx.Err() == nil {
				a, b := rand.IntN(holders), rand.IntN(holders)
				// One that another has met is refused, which changes nothing.
				_, _ = from.SQL(ctx, fmt.Sprintf("BEGIN; UPDATE bank.h%d.money SET n = n - 1 WHERE id = 1; "+
					"UPDATE bank.h%d.money SET n = n + 1 WHERE id = 1; COMMIT", a, b))
			}
		})
	}
	done := func(root *blackbox.Client, sql string) {
		t.Helper()
		row := testkit.Must(t, root, sql).Strings()[0]
		job := row[len(row)-1]
		testkit.Eventually(t, sql, func() bool {
			got := testkit.Must(t, root, "SELECT status, error FROM system.jobs WHERE job_id = '"+job+"'")
			if status := got.Strings()[0]; status[0] == "failed" {
				t.Fatalf("%s: %v", sql, status)
			}
			return got.Strings()[0][0] == "completed"
		})
	}
	done(root, "BACKUP NAMESPACE bank TO STORAGE 'safe' CONTINUOUS")
	testkit.Eventually(t, "transfers to be sent as they come", func() bool {
		sent, err := filepath.Glob(filepath.Join(place, "backups", "*.backup"))
		return err == nil && len(sent) > 3
	})
	done(root, "BACKUP NAMESPACE bank TO STORAGE 'safe' PATH 'b'")
	done(root, "BACKUP NAMESPACE bank TO STORAGE 'safe' PATH 'b' INCREMENTAL")
	stop()
	wg.Wait()

	alone := testkit.Start(t)
	testkit.Must(t, alone.Root(), "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+place+"')")
	for _, to := range []*blackbox.Client{root, alone.Root()} {
		for i, from := range []string{" PATH 'backups'", " PATH 'b'"} {
			ns := fmt.Sprintf("bank%d", i)
			done(to, "RESTORE NAMESPACE bank AS "+ns+" FROM STORAGE 'safe'"+from)
			sum := 0
			for h := range holders {
				row := testkit.Must(t, to, fmt.Sprintf("SELECT n FROM %s.h%d.money", ns, h)).Strings()
				n, err := strconv.Atoi(row[0][0])
				if sum += n; err != nil {
					t.Fatal(err)
				}
			}
			if sum != holders*deposit {
				t.Errorf("%s has %d in all, there are %d", ns, sum, holders*deposit)
			}
		}
	}
}
