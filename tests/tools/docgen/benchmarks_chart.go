package main

import (
	"fmt"
	"html"
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

// The chart's layout, in pixels.
const (
	chartWidth = 760
	chartInset = 16
	plotLeft   = 370
	plotWidth  = 372
	plotTop    = 74
	barHeight  = 13
	rowGap     = 7
)

// The chart has its own background, because an image sees the system's colour scheme, which may
// differ from the page's. The two colours stay distinct for colour-blind readers.
const chartStyle = `<style>
text { font: 13px system-ui, sans-serif; fill: #1f2328 }
.heading { font-weight: 600 }
.value { font-size: 11px; text-anchor: end }
.panel { fill: #fff; stroke: #8c959f }
.parity { stroke: #1f2328; stroke-dasharray: 4 3 }
.postgresql { fill: #2f7fd1 }
.mariadb { fill: #e8962e }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 }
  .panel { fill: #0d1117 }
  .parity { stroke: #e6edf3 }
}
</style>
`

// chart returns an SVG file with a bar for each ratio, and a line at 1.
func chart(list []results.Comparison) string {
	const title = "KalamDB's speed relative to the other database (longer is better)"
	largest := 1.5
	for _, c := range list {
		largest = max(largest, c.PostgreSQL, c.MariaDB)
	}
	length := func(ratio float64) int { return int(math.Round(ratio / largest * plotWidth)) }

	var bars, labels strings.Builder // the line at 1 is drawn between these layers
	text := func(class string, x, y int, s string) {
		fmt.Fprintf(&labels, "<text class=%q x=\"%d\" y=\"%d\">%s</text>\n",
			class, x, y, html.EscapeString(s))
	}
	bar := func(class string, x, y, width int) {
		fmt.Fprintf(&bars, "<rect class=%q x=\"%d\" y=\"%d\" width=\"%d\" height=\"%d\"/>\n",
			class, x, y, width, barHeight-1)
	}
	text("heading", chartInset, 26, title)
	for i, name := range []string{"PostgreSQL", "MariaDB"} {
		bar(strings.ToLower(name), chartInset+i*130, 39, barHeight-1)
		text("label", chartInset+i*130+18, 50, "× "+name)
	}
	parity := plotLeft + length(1)
	text("label", parity-4, plotTop-6, "1 = as fast")

	y, group := plotTop, ""
	for _, c := range list {
		if ifChanged(c.Group, &group) != "" {
			text("heading", chartInset, y+16, group)
			y += 26
		}
		top := y
		for i, f := range []float64{c.PostgreSQL, c.MariaDB} {
			if f > 0 {
				bar([]string{"postgresql", "mariadb"}[i], plotLeft, y, length(f))
				text("value", plotLeft-6, y+10, ratio(f))
				y += barHeight
			}
		}
		text("label", chartInset+10, (top+y)/2+4, c.Label)
		y += rowGap
	}
	height := y + chartInset - rowGap
	return fmt.Sprintf(chartFrame, chartWidth, height, title, chartStyle, chartWidth-1, height-1,
		&bars, parity, plotTop, y, &labels)
}

const chartFrame = `<svg xmlns="http://www.w3.org/2000/svg"
  width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d">
<title>%[3]s</title>
%[4]s<rect class="panel" x="0.5" y="0.5" width="%[5]d" height="%[6]d" rx="6"/>
%[7]s<path class="parity" d="M%[8]d %[9]dV%[10]d"/>
%[11]s</svg>
`
