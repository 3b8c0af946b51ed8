// Package units parses durations and formats counts as people write them. It has no state.
package units
