package doctor

import (
	"strconv"
	"strings"
)

// SumMetrics parses Prometheus's text format, and returns the sum of the series of each name.
func SumMetrics(text string) map[string]float64 {
	sums := make(map[string]float64)
	for line := range strings.Lines(text) {
		at := strings.LastIndexByte(line, ' ')
		if at < 0 || strings.HasPrefix(line, "#") {
			continue
		}
		name, _, _ := strings.Cut(line[:at], "{")
		if v, err := strconv.ParseFloat(strings.TrimSpace(line[at+1:]), 64); err == nil {
			sums[name] += v
		}
	}
	return sums
}
