package replica_test

import (
	"fmt"
	"io"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

func TestNotForwarded(t *testing.T) {
	for err, want := range map[error]fault.Code{
		nil:    "",
		io.EOF: fault.Internal,
		fmt.Errorf("upload: %w", replica.NotHere(0)):           fault.ForwardFailed,
		fault.Wrap(fault.NoQuorum, replica.NotHere(0), "read"): fault.NoQuorum,
	} {
		if got := fault.CodeOf(replica.NotForwarded(err)); got != want {
			t.Errorf("%v has the code %q, want %q", err, got, want)
		}
	}
}
