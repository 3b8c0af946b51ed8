package consistency

import (
	"context"
	"fmt"
	"slices"
)

// tables are those that the loads write, with the users who have rows in them.
func (r *run) tables() map[string][]string {
	all := map[string][]string{}
	add := func(table string, n int, user func(int) string) {
		for u := range n {
			all[table] = append(all[table], user(u))
		}
	}
	add("registers", registerUsers, func(u int) string { return fmt.Sprintf("register%d", u) })
	add("counters", counterUsers, counterUser)
	add("feed", feedUsers, func(u int) string { return fmt.Sprintf("feed%d", u) })
	add("claims", claimUsers, claimUser)
	all["numbers"] = []string{numberingUser}
	add("shapes", shapeUsers, shapeUser)
	for _, table := range []string{"bank", "ledger"} {
		add(table, bankUsers, bankUser)
		add(table, crossUsers, crossUser)
	}
	return all
}

// checkAlike reads all rows through each node, which reads its own replica: they are the
// same.
func (r *run) checkAlike(ctx context.Context) error {
	for table, users := range r.tables() {
		for _, user := range users {
			c := r.Client("alike-"+table+"-"+user, user)
			var first [][]string
			for i, n := range r.Members() {
				rows, err := c.RowsAt(ctx, n, "SELECT *, _seq FROM consistency."+table)
				if err != nil {
					return err
				}
				if i == 0 {
					first = rows
				} else if !slices.EqualFunc(first, rows, slices.Equal) {
					r.violation("replicas", "%s of %s: one node has %d rows %q, node %d has %d rows %q",
						table, user, len(first), firstRows(first), n.ID, len(rows), firstRows(rows))
				}
			}
		}
	}
	return nil
}

func firstRows(rows [][]string) [][]string { return rows[:min(len(rows), 10)] }
