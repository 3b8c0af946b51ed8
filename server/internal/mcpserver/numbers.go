package mcpserver

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// refuseRounded fails for a parameter that may be an id which the client has rounded.
func refuseRounded(params []any) error {
	text, err := marshal(params)
	if n := modelapi.FindNumber(string(text), modelapi.MayBeRoundedID); n != "" {
		return fault.New(fault.InvalidParameter, "the number %.80s in params may have been rounded; "+
			"pass it as a string, with exactly its original digits", n)
	}
	return err
}

const longIntegerWarning = "a JSON value has an integer above 2^53, which your client may show " +
	"rounded; before you use it as an id, select it as text with ->> or CAST(... AS CHAR)"

// warnOfLongIntegers adds a warning if a row has numbers that a client may round. Only JSON values
// can, and turning their numbers into strings would change the documents.
func (o *output) warnOfLongIntegers(row []value.Value) {
	for _, v := range row {
		if v.Kind() == value.JSON && !slices.Contains(o.Warnings, longIntegerWarning) &&
			modelapi.FindNumber(v.Str(), modelapi.IsLongInteger) != "" {
			o.Warnings = append(slices.Clip(o.Warnings), longIntegerWarning)
		}
	}
}
