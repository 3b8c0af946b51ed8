package features

import (
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const (
	orders    = "@_db.`Größe / Orders`"
	allOrders = "@_db.*.`Größe / Orders`"
)

// definitions checks a table as a MySQL app has it: quoted names, a key of a float and a prefix,
// an index on an expression and, with mysql.exact, capitals and whole seconds. Its rows come from
// their owners and from INSERT INTO ns.*.t, and go to a topic, a bucket and backups.
func definitions(root *actor) script {
	ana, ben := root.newUser("ana"), root.newUser("ben")
	if !root.createBucketStorage() {
		root.createStorage("@")
	}
	root.exec("CREATE NAMESPACE IF NOT EXISTS @_db WITH (compatibility = 'mysql')")
	root.exec("CREATE TABLE " + orders + " (weight DOUBLE, `First Name` VARCHAR(40), " +
		"mail VARCHAR(40), createdAt DATETIME DEFAULT '2020-01-02 03:04:05.25', " +
		"PRIMARY KEY (weight, `First Name`(3)), UNIQUE INDEX `by mail` ((LOWER(mail)))) " +
		"WITH (STORAGE = '@')")
	root.exec("CREATE TOPIC @_db.news PARTITIONS 1")
	root.exec("ALTER TOPIC @_db.news ADD SOURCE " + orders + " ON INSERT")
	// A foreign key leads from another namespace into this one.
	root.exec("CREATE TABLE @_db.lists (id INT PRIMARY KEY)")
	root.exec("CREATE TABLE @.items (id INT PRIMARY KEY, list INT NOT NULL, " +
		"FOREIGN KEY (list) REFERENCES @_db.lists (id) ON DELETE CASCADE ENFORCED)")
	const columns = "weight, `First Name`, mail"
	const insert = " (" + columns + ") VALUES (%v, '%s', '%s')"

	// Each phase gives both users a row, and each step gives Ana one.
	verify := func(table string) {
		ana.expect(root.phase+root.steps, "SELECT COUNT(*) FROM %s", table)
		ben.expect("-1.25 Benjamin",
			"SELECT weight, `First Name` FROM %s WHERE LOWER(mail) = 'p1'", table)
		ben.refuses("DUPLICATE_KEY", "INSERT INTO %s"+insert, table, -1.25, "Benedikt", "other")
		ben.refuses("DUPLICATE_KEY", "INSERT INTO %s"+insert, table, 0, "other", "p1")
		name, microseconds := "createdat", 250000
		if root.env.MySQLExact {
			name, microseconds = "createdAt", 0
		}
		ben.shows(name, "DESCRIBE %s", table)
		ben.returns(microseconds, "SELECT DISTINCT MICROSECOND(createdAt) FROM %s", table)
	}
	flushes := 0
	return script{
		before: func() {
			root.once("INSERT INTO "+allOrders+" (_owner, "+columns+") VALUES "+
				"('@_ana', -%d.25, 'Ana', 'P%[1]d'), ('@_ben', -%[1]d.25, 'Benjamin', 'P%[1]d')", root.phase)
			ben.exec("INSERT IGNORE INTO @_db.lists VALUES (1)")
			ben.exec("INSERT IGNORE INTO @.items VALUES (1, 1)")
		},
		during: func() {
			ana.callTool("execute", fmt.Sprintf("INSERT INTO "+orders+insert,
				float64(root.steps)/10, "Ana", fmt.Sprint("S", root.steps)))
			if flushes < root.phase {
				flushes++
				root.exec("FLUSH TABLE " + orders)
			}
		},
		after: func() {
			verify(orders)
			ana.refuses("FOREIGN_KEY_VIOLATION", "INSERT INTO @.items VALUES (1, 1)")
			ben.exec("DELETE FROM @_db.lists")
			ben.expect(0, "SELECT COUNT(*) FROM @.items")
		},
		last: func() {
			root.check(root.client.AwaitJobs(root.ctx, root.expand("@_db")))
			root.runJob("FLUSH TABLE " + orders)
			root.eventually(func() error {
				r := root.exec("CONSUME FROM @_db.news PARTITION 0 FROM EARLIEST LIMIT 1000")
				if want := 2*root.phase + root.steps; len(r.Rows) != want {
					return fmt.Errorf("%s: %d messages, want %d", r.source, len(r.Rows), want)
				}
				return nil
			})
			ben.shows(fmt.Sprintf("größe / orders %d ", root.phase), "SHOW USAGE")
			if !root.hasLocalStorage() {
				return
			}
			root.runJob("BACKUP NAMESPACE @_db TO STORAGE @")
			root.runJob("RESTORE NAMESPACE @_db AS @_copy FROM STORAGE @")
			verify(strings.Replace(orders, "@_db", "@_copy", 1))
			if len(root.env.Members()) > harness.Replicas {
				return // restores run one at a time, and those of a user are slow there
			}
			ana.exec("UPDATE " + orders + " SET mail = CONCAT('New', mail)")
			moment := root.momentAfter(allOrders)
			ana.exec("DELETE FROM " + orders)
			root.runJob("BACKUP NAMESPACE @_db TO STORAGE @ INCREMENTAL")
			root.runJob("RESTORE USER '@_ana' FROM STORAGE @ UNTIL '%s'", moment)
			verify(orders)
			ana.expect("NewP1", "SELECT mail FROM "+orders+" WHERE LOWER(mail) = 'newp1'")
		},
	}
}

// momentAfter returns a time after the last change of a table, once all nodes' clocks are past it.
func (a *actor) momentAfter(table string) string {
	moment := a.field(a.exec("SELECT DATE_FORMAT(MAX(_updated) + INTERVAL 1000 MICROSECOND, "+
		"'%%Y-%%m-%%d %%H:%%i:%%s.%%f') AS t FROM %s", table), "t")
	for _, n := range a.env.Members() {
		a.at(n).await("past", "SELECT IF(NOW(6) - INTERVAL 1000 MICROSECOND > '%s', 'past', '')", moment)
	}
	return moment
}
