package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestCompare(t *testing.T) {
	var common strings.Builder
	for i := range 98 {
		fmt.Fprintf(&common, "pass\tcommon%d\t\n", i)
	}
	control := parseResults(common.String() + "pass\ta\t\npass\tb\t\nfail\tc\t\n")
	const a = "pass\ta\t\n"
	for name, c := range map[string]struct {
		ours, known, want string
		partial           bool
	}{
		"MySQL's own failures don't count": {ours: a + "pass\tb\t\nfail\tc\t\n"},
		"a known difference is accepted":   {ours: a + "fail\tb\t\n", known: "# why\nb\n"},
		"a skip is a difference":           {ours: a + "skip\tb\tno\n", want: "b: skip: no"},
		"a later pass hides no failure":    {ours: a + "fail\tb\tx\npass\tb\t\n", want: "b: fail: x"},
		"a missing test is a difference":   {ours: a, want: "b: did not run"},
		"a partial run may omit tests":     {ours: a, known: "# why\nb\n", partial: true},
		"a difference needs a cause":       {ours: a, known: "# why\n\nb\n", want: "add a comment"},
		"the list must be current":         {ours: a + "pass\tb\t\n", known: "# why\nb\n", want: "remove it"},
		"known differences are limited":    {known: "# why\na\nb\n", want: "less than 99 %"},
	} {
		t.Run(name, func(t *testing.T) {
			err := compare(io.Discard, control, parseResults(common.String()+c.ours), c.known, c.partial)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}
