package features

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// jobs checks that an UPDATE for all owners changes each row once, although a fault interrupts it,
// and that jobs and statements can be killed.
func jobs(root *actor) script {
	root.exec("CREATE TABLE @.t (id INT PRIMARY KEY, n INT DEFAULT 0)")
	for owner := range 4 {
		root.exec("EXECUTE AS USER '@_%d' (INSERT INTO @.t (id) VALUES (1), (2), (3), (4), (5))", owner)
	}
	const read = "SELECT COUNT(*), MIN(n), MAX(n) FROM @.*.t"
	var job string
	return script{
		during: func() {
			if job == "" {
				job = root.field(root.exec("UPDATE @.*.t SET n = n + 1"), "job_id")
			}
		},
		after: func() {
			root.awaitJob(job)
			root.shows("completed", "WAIT FOR JOB '%s'", job)
			root.expect(row(20, root.phase, root.phase), read)
			job = ""
		},
		last: func() {
			killJob(root)
			root.expect(row(20, root.phase, root.phase), read)
			killQuery(root)
		},
	}
}

func killJob(root *actor) {
	root.exec("CREATE SHARED TABLE @.s (id INT PRIMARY KEY)")
	root.exec("INSERT INTO @.s VALUES (1), (2), (3), (4), (5)")
	tables, sum := "@.s t0", "t0.id"
	for i := 1; i < 16; i++ { // a join that would take hours
		tables, sum = fmt.Sprint(tables, ", @.s t", i), fmt.Sprint(sum, " + t", i, ".id")
	}
	id := root.field(root.exec("UPDATE @.*.t SET n = (SELECT MAX(%s) FROM %s)", sum, tables), "job_id")
	root.once("KILL JOB '%s'", id)
	root.awaitJob(id)
	root.shows("cancelled", "WAIT FOR JOB '%s'", id)
	root.shows(id, "SHOW JOBS")
}

func killQuery(root *actor) {
	root.exec("CREATE TOPIC @.silent")
	key := root.field(root.once("CREATE USER '@' WITH API KEY ROLE service"), "api_key")
	worker := root.withToken(key).at(root.client.AnyNode())
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(root.ctx)
	defer cancel()
	c := worker.client.At(worker.node)
	wg.Go(func() {
		defer cancel()
		for retry.Sleep(ctx, firstPause) == nil {
			_, err := c.SQL(ctx, root.expand("CONSUME FROM @.silent WAIT '20s'"))
			if harness.HasCode(err, "QUERY_KILLED") {
				return
			}
		}
	})
	root.eventually(func() error {
		if ctx.Err() != nil {
			return nil
		}
		list := worker.exec("SHOW PROCESSLIST")
		if i := slices.Index(list.column("kind"), "CONSUME"); i >= 0 {
			if _, err := root.try("KILL QUERY '%s'", list.column("id")[i]); err != nil {
				return err // the statement may have just ended
			}
		}
		return fmt.Errorf("the waiting CONSUME was not killed; the processes are %q", list.text())
	})
}
