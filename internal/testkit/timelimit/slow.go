//go:build !race

package timelimit

// Slower is the factor by which limits grow under the race detector.
const Slower = 1
