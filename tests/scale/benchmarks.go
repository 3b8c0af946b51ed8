package main

import (
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

// runDescription says what was measured, where and when.
func runDescription(r results.Run) string {
	build := "a plain build"
	if r.PGO {
		build = "built with `PGO=yes`, like the packages"
	}
	text := fmt.Sprintf("Measured on %s at commit `%s` (%s), on %d cores (%s),\n"+
		"with PostgreSQL %s, MariaDB %s and sysbench %s.\n",
		r.Date, r.Commit, build, r.Cores, r.CPU, r.PostgreSQL, r.MariaDB, r.Sysbench)
	if r.Seconds < 3 || r.Million < 1_000_000 {
		text += "**This was a shortened trial run. Don't rely on its figures.**\n"
	}
	return text
}

func ratio(f float64) string {
	if f == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", f)
}

// ifChanged returns name, or "" if the row above has the same one.
func ifChanged(name string, above *string) string {
	if name == *above {
		return ""
	}
	*above = name
	return name
}

func comparisonTable(list []results.Comparison) string {
	var lines []string
	var group string
	for _, c := range list {
		lines = append(lines, strings.Join([]string{
			ifChanged(c.Group, &group), c.Label, c.Result, ratio(c.PostgreSQL), ratio(c.MariaDB)}, "|"))
	}
	return rows(2, "load|measurement|KalamDB|× PostgreSQL|× MariaDB", lines...)
}

func measurementTable(list []results.Measurement) string {
	var lines []string
	var area string
	for _, m := range list {
		lines = append(lines, ifChanged(m.Area, &area)+"|"+m.Label+"|"+m.Result)
	}
	return rows(2, "area|measurement|result", lines...)
}

func bullets(list []string) string { return "* " + strings.Join(list, "\n* ") + "\n" }
