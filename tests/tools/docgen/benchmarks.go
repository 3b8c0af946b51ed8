package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

// measuredOn says which server was measured, where and when.
func measuredOn(r results.Run) string {
	build := "a plain build"
	if r.PGO {
		build = "built with `PGO=yes`, like the packages"
	}
	return fmt.Sprintf("Measured on %s at commit `%s` (%s), on %d cores (%s)",
		r.Date, r.Commit, build, r.Cores, r.CPU)
}

// runDescription says what was measured, where and when.
func runDescription(r results.Run) string {
	return fmt.Sprintf("%s,\nwith PostgreSQL %s, MariaDB %s and sysbench %s.\n",
		measuredOn(r), r.PostgreSQL, r.MariaDB, r.Sysbench) + trialWarning(r)
}

func trialWarning(r results.Run) string {
	if r.Seconds < 3 || r.Million > 0 && r.Million < 1_000_000 || r.Members > 0 && r.Members < 100 {
		return "**This was a shortened trial run. Don't rely on its figures.**\n"
	}
	return ""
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

func retrievalTable(root string) (string, error) {
	run, err := results.Read(filepath.Join(root, results.RetrievalFile))
	if err != nil {
		return "", err
	}
	searches, err := run.Searches()
	var lines []string
	var client string
	for _, s := range searches {
		lines = append(lines, fmt.Sprintf("%s|%s|%s ms|%s|%s ms|%s", ifChanged(s.Client, &client),
			s.Label, results.Number(s.Response), results.Number(s.ResponseRatio),
			results.Number(s.CPU), results.Number(s.CPURatio)))
	}
	return rows(2, "client|search|response|× distance|server's CPU time|× distance", lines...) +
		"\n" + measuredOn(run) + ".\n", err
}

func historyTable(root string) (string, error) {
	run, err := results.Read(filepath.Join(root, results.HistoryFile))
	if err != nil {
		return "", err
	}
	list, err := run.HistoryCosts()
	var lines []string
	for _, c := range list {
		lines = append(lines, c.Label+"|"+c.Base+"|"+ratio(c.Response)+"|"+ratio(c.CPU))
	}
	return rows(2, "load|compared with|× response time|× server's CPU time", lines...) +
		"\n" + measuredOn(run) + ".\n" + trialWarning(run), err
}

func appsTable(root string) (string, error) {
	run, err := results.Read(filepath.Join(root, results.AppsFile))
	if err != nil {
		return "", err
	}
	list, _ := run.AppCosts() // a stored run may lack the figures of newer loads
	var lines []string
	for _, c := range list {
		own, other, times := "not measured", "", ""
		if c.Own > 0 {
			own = results.Number(c.Own) + " " + c.Unit
		}
		if c.Own > 0 && c.Other > 0 {
			other = fmt.Sprintf("%s: %s %s", c.Base, results.Number(c.Other), c.Unit)
			times = results.Number(c.Own / c.Other)
		}
		lines = append(lines, strings.Join([]string{c.Label, own, other, times}, "|"))
	}
	return rows(1, "measurement|KalamDB|compared with|ratio", lines...) +
		fmt.Sprintf("\n%s,\nwith PocketBase %s.\n", measuredOn(run), run.PocketBase) +
		trialWarning(run), nil
}

// requestTable returns the table of the part large or small.
func requestTable(path string) (string, error) {
	run, err := results.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "These figures have not been measured yet.\n", nil
	}
	if err != nil {
		return "", err
	}
	list, err := run.RequestCosts()
	var lines []string
	var table string
	for _, c := range list {
		lines = append(lines, fmt.Sprintf("%s|%s|%s|%s; %s|**%s**|%s; %s", ifChanged(c.Table, &table),
			c.Label, c.Base, results.Number(c.CPU), results.Number(c.BaseCPU),
			results.Number(c.CPU/c.BaseCPU), results.Number(c.P99), results.Number(c.BaseP99)))
	}
	return rows(3, "table|request|compared with|CPU time, µs|ratio|p99, ms", lines...) +
		fmt.Sprintf("\n%s,\nwith PostgreSQL %s.\n", measuredOn(run), run.PostgreSQL) +
		trialWarning(run), err
}

// appsSummary returns the README's table of the example apps.
func appsSummary(root string) (string, error) {
	run, err := results.Read(filepath.Join(root, results.AppsFile))
	if err != nil {
		return "", err
	}
	list, err := run.AppTimes()
	var lines []string
	for _, c := range list {
		rival := "not measured"
		if c.Other > 0 {
			rival = results.Number(c.Other) + " ms"
		}
		lines = append(lines, fmt.Sprintf("%s|%s ms|%s", c.Label, results.Number(c.Own), rival))
	}
	table := rows(1, "the server's processor time for|KalamDB|PocketBase "+run.PocketBase, lines...)
	if warning := trialWarning(run); warning != "" {
		table += "\n" + warning
	}
	return table, err
}

func plansTable(root string) (string, error) {
	run, err := results.Read(filepath.Join(root, results.PlansFile))
	if err != nil {
		return "", err
	}
	var lines []string
	for _, tier := range []string{"hot", "cold"} {
		s, err := run.Plans(tier)
		if err != nil {
			return "", err
		}
		lines = append(lines, fmt.Sprintf("%s|%s|%s|%d of %d|%s (`%s`)", tier, ratio(s.Mean),
			ratio(s.Median), s.Faster, s.Queries, results.Number(s.Worst.Ratio()), s.Worst.Query))
	}
	return rows(1, "rows|geometric mean|median|cheaper than in MySQL|the worst", lines...) +
		fmt.Sprintf("\n%s,\nwith MySQL %s.\n", measuredOn(run), run.MySQL), nil
}

func recoveryTable(root string) (string, error) {
	run, err := results.Read(filepath.Join(root, results.RecoveryFile))
	if err != nil {
		return "", err
	}
	var lines []string
	for _, e := range results.RecoveryEvents {
		seconds, err := run.Recovery(e)
		if err != nil {
			return "", err
		}
		line := fmt.Sprintf("%s|%s|%v s", e.Label, e.Until, e.Aim)
		for _, s := range seconds {
			line += fmt.Sprintf("|%.1f s", s)
		}
		lines = append(lines, line)
	}
	return rows(2, "event|until|aim|"+strings.Join(results.RecoveryClients, "|"), lines...) +
		"\n" + measuredOn(run) + ".\n", nil
}

func bullets(list []string) string { return "* " + strings.Join(list, "\n* ") + "\n" }
