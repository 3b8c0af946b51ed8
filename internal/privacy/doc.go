// Package privacy hides stored values from callers who may not read them, in errors and in the runs
// of flows. It has no state.
package privacy
