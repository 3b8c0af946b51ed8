package modelapi_test

import (
	"encoding/json"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

func TestMayBeRounded(t *testing.T) {
	for n, want := range map[json.Number]struct{ exactType, anyType bool }{
		"0": {}, "19.99": {}, "9007199254740991": {}, "9007199254740993": {}, "926698508755402753": {},
		"1234567890.123456789": {}, "null": {},
		"9007199254740992":       {true, true},
		"926698508755402752":     {true, true},
		"-926698508755402800":    {true, true},
		"9.2669850875540275E17":  {true, true},
		"1.2345678901234568e+29": {true, true},
		"1234567890.1234567":     {true, false},
		"6.02e23":                {true, false},
	} {
		if a, b := modelapi.MayBeRounded(n), modelapi.MayBeRoundedID(n); a != want.exactType || b != want.anyType {
			t.Errorf("%s: got %v and %v, want %+v", n, a, b, want)
		}
	}
}
