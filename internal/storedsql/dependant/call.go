package dependant

import "fmt"

// MaxWarnings bounds the warnings of one statement.
const MaxWarnings = 100

// Call is a step of a flow that calls a procedure or runs another flow.
type Call struct {
	Flow, Step string
	Args       int  // of a CALL
	ByName     bool // the arguments are one JSON object
}

// BrokenCalls returns the warnings for calls that can no longer run.
func BrokenCalls(calls []Call, cause string) (warnings []string) {
	for _, c := range calls[:min(len(calls), MaxWarnings)] {
		warnings = append(warnings, fmt.Sprintf(
			"flow %s (step %s) is now invalid: %s; replace or drop the flow", c.Flow, c.Step, cause))
	}
	if more := len(calls) - MaxWarnings; more > 0 {
		warnings = append(warnings, fmt.Sprintf("%d more warnings of this kind are not shown", more))
	}
	return warnings
}
