package coldtier

import (
	"context"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// leaver is a user who is dropped and made anew all the while, beside the realms.
const leaver = "leaver"

// newAccount makes the leaver's account, which waits until all is gone that the
// one before had.
const newAccount = "CREATE USER IF NOT EXISTS '" + leaver +
	"' WITH PASSWORD 'a long password' ROLE user"

// leave creates the leaver, writes rows, sometimes flushes them, and drops the user.
func (r *run) leave(ctx context.Context, c *harness.Client) error {
	if err := r.arrive(ctx, c); err != nil {
		return err
	}
	var rows []string
	for id := range int64(300 + c.Rand.IntN(1500)) {
		v := made(c.Rand)
		rows = append(rows, v.values(id))
	}
	insert := "INSERT INTO coldtier." + leaver + ".messages (id, n, body) VALUES "
	if _, err := c.Ask(ctx, insert+strings.Join(rows, ", ")); err != nil {
		return fmt.Errorf("%s: %w", insert, err)
	}
	if c.Rand.IntN(2) == 0 {
		if err := r.job(ctx, c, "FLUSH TABLE "+userTable+" FOR USER '"+leaver+"'"); err != nil {
			return err
		}
	}
	r.tally("dropped users", 1)
	_, err := c.Rows(ctx, "DROP USER IF EXISTS '"+leaver+"'")
	return err
}

// arrive creates the leaver's account, which must have no rows of the dropped one.
func (r *run) arrive(ctx context.Context, c *harness.Client) error {
	if _, err := c.Rows(ctx, newAccount); err != nil {
		return err
	}
	rows, err := c.Rows(ctx, "SELECT COUNT(*) FROM coldtier."+leaver+".messages")
	if err == nil && rows[0][0] != "0" {
		r.fault("%s has %s rows of the dropped user", leaver, rows[0][0])
	}
	return err
}
