package fault_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

func TestError_MySQL(t *testing.T) {
	plain := fault.New(fault.InUse, "the row has children")
	specific := plain.WithMySQL(fault.MySQLRowIsReferenced)
	for i, c := range []struct {
		err    *fault.Error
		number fault.MySQLNumber
		state  string
	}{
		{fault.New(fault.DuplicateKey, "duplicate"), 1062, "23000"},
		{plain, 1105, "HY000"},
		{specific, 1451, "23000"},
		{fault.Wrap(fault.Internal, specific, "delete").At(1, 2), 1451, "23000"},
	} {
		if n := c.err.MySQL(); n != c.number || n.SQLState() != c.state {
			t.Errorf("%d: got %d (%s), want %d (%s)", i, n, n.SQLState(), c.number, c.state)
		}
	}
}
