package main

import (
	"fmt"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/importer"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// progressBar is a line of a terminal that says how far an import is.
type progressBar struct {
	out         io.Writer
	last, begun time.Time // when it was written, and when the sending began
}

// show writes the line anew, a few times a second.
func (p *progressBar) show(s importer.Stage) {
	now := time.Now()
	if s.Sending && p.begun.IsZero() {
		p.begun = now
	}
	if now.Sub(p.last) < 200*time.Millisecond && s.Rows != s.Total {
		return
	}
	p.last = now
	if !s.Sending {
		fmt.Fprintf(p.out, "\r\x1b[Kchecked %s", units.Count(s.Rows, "row"))
		return
	}
	part := float64(s.Rows) / float64(max(1, s.Total))
	rate := float64(s.Rows-s.Begun) / max(now.Sub(p.begun).Seconds(), 0.001)
	left := time.Duration(float64(s.Total-s.Rows) / max(rate, 1) * float64(time.Second))
	size := "" // a table has none
	if s.Bytes > 0 {
		size = fmt.Sprintf(", %.1f of %.1f MB", part*float64(s.Bytes)/1e6, float64(s.Bytes)/1e6)
	}
	fmt.Fprintf(p.out, "\r\x1b[K%d of %s%s, %.0f rows/s, %v left",
		s.Rows, units.Count(s.Total, "row"), size, rate, left.Round(time.Second))
}

// clear removes the line.
func (p *progressBar) clear() {
	if !p.last.IsZero() {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
}
