package main

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/server/metrics"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/engine"
	"github.com/kalamdb/kalamdb-go/tests/rights"
)

// pages returns all pages of the reference.
func pages() ([]page, error) {
	rows, err := rights.Rows()
	if err != nil {
		return nil, err
	}
	return []page{
		statements(), rightsOf(rows), functions(), dataTypes(), systemTables(), settings(), errorCodes(),
		allMetrics(),
	}, nil
}

func rightsOf(rows []rights.Row) page {
	p := page{file: "rights.md", title: "Rights", intro: "Who can run which statements. A test " +
		"checks every row against a running server.\n\n" + strings.Join(rights.Legend(), "\n\n")}
	for _, r := range rows {
		if len(p.parts) == 0 || p.parts[len(p.parts)-1].heading != r.Kind {
			p.parts = append(p.parts, table{heading: r.Kind,
				columns: append([]string{"statement"}, rights.Callers[:]...)})
		}
		sql := r.SQL
		if r.Socket {
			sql = "ws " + sql
		}
		if r.As != "" {
			sql = "@" + r.As + " " + sql
		}
		cells := []string{code(sql)}
		for _, want := range r.Want {
			cells = append(cells, rights.Word(want))
		}
		last := &p.parts[len(p.parts)-1]
		last.rows = append(last.rows, cells)
	}
	return p
}

func statements() page {
	p := page{file: "statements.md", title: "Statements",
		intro: "All statements, grouped by area. You can also query this list as " +
			"`system.statements`. \"Any user\" excludes the role monitor, which can only run SELECT."}
	for _, k := range dialect.Kinds() {
		if len(p.parts) == 0 || p.parts[len(p.parts)-1].heading != k.Area {
			p.parts = append(p.parts, table{heading: k.Area,
				columns: []string{"statement", "syntax", "example", "who can run it"}})
		}
		last := &p.parts[len(p.parts)-1]
		last.rows = append(last.rows, []string{k.Text, code(k.Form), code(k.Example), k.Who})
	}
	return p
}

func functions() page {
	p := page{file: "functions.md", title: "Functions",
		intro: "The functions that you can call in SQL. *Live-safe* functions depend only on their " +
			"arguments, so you can also use them in live queries. *Allowed* functions work in other " +
			"statements. *Refused* functions, and any not listed here, are rejected."}
	names := map[engine.Use][]string{}
	own := table{heading: "KalamDB functions", columns: []string{"function", "returns"}}
	for _, f := range engine.Functions() {
		if f.Own {
			own.rows = append(own.rows, []string{code(f.Name + "(" + f.Args + ")"), f.About})
			continue
		}
		names[f.Use] = append(names[f.Use], f.Name)
	}
	p.parts = append(p.parts, own)
	all := table{heading: "Other functions", columns: []string{"availability", "functions"}}
	for _, use := range []engine.Use{engine.LiveSafe, engine.Allowed, engine.Refused} {
		all.rows = append(all.rows, []string{use.String(), strings.Join(names[use], ", ")})
	}
	p.parts = append(p.parts, all)
	return p
}

func dataTypes() page {
	t := table{columns: []string{"type", "aliases", "`data_type` in results",
		"allowed in a primary key", "arguments and range"}}
	for _, k := range value.Kinds() {
		if !k.Column {
			continue
		}
		t.rows = append(t.rows, []string{
			code(k.SQL), strings.Join(k.Alias, ", "), code(k.Name), yes(k.Key), k.Limits})
	}
	return page{file: "data-types.md", title: "Data types", parts: []table{t},
		intro: "The available column types. You can also query this list as `system.data_types`."}
}

func systemTables() page {
	p := page{file: "system-tables.md", title: "System tables",
		intro: "The tables in the namespace `system`. They are read-only: query them with SELECT."}
	for _, t := range catalog.SystemTables() {
		part := table{heading: "system." + string(t.Name), intro: t.Comment,
			columns: []string{"column", "type", "key", "description"}}
		for i, c := range t.Columns {
			part.rows = append(part.rows, []string{
				code(c.Name), c.Type.Kind.SQL(), yes(t.IsKey(i)), c.Comment})
		}
		p.parts = append(p.parts, part)
	}
	return p
}

func settings() page {
	p := page{file: "settings.md", title: "Settings",
		intro: "The settings in `kalamdb.toml`. Each has an environment variable that overrides the " +
			"file. `kalamdb-server config reference` prints this reference as a config file that you can " +
			"use as a starting point."}
	for _, s := range config.Settings() {
		if len(p.parts) == 0 || p.parts[len(p.parts)-1].heading != "["+s.Section+"]" {
			p.parts = append(p.parts, table{heading: "[" + s.Section + "]",
				columns: []string{"key", "type", "default", "environment variable", "description"}})
		}
		last := &p.parts[len(p.parts)-1]
		kind := s.Type()
		if s.Values != nil {
			kind = strings.Join(s.Values, " or ")
		}
		last.rows = append(last.rows, []string{
			code(s.Key), kind, code(s.Default), code(s.Env()), s.Doc})
	}
	return p
}

func errorCodes() page {
	t := table{columns: []string{"code", "HTTP status", "WebSocket close code", "retryable",
		"description"}}
	for _, c := range fault.Table() {
		t.rows = append(t.rows, []string{code(string(c.Code)), strconv.Itoa(c.HTTP),
			strconv.Itoa(c.Close), yes(c.Retryable), c.Summary})
	}
	return page{file: "error-codes.md", title: "Error codes", parts: []table{t},
		intro: "Every error has one of these codes in its `code` field, whether it arrives over " +
			"HTTP, over a WebSocket or from the library. You can also query this list as " +
			"`system.error_codes`."}
}

func allMetrics() page {
	p := page{file: "metrics.md", title: "Metrics",
		intro: "The metrics that `GET /metrics` serves, besides the standard `go_` and `process_` " +
			"ones. Counters and histograms start at zero when the server starts. " +
			"[Monitoring](../monitoring.md) explains which ones to watch.\n\n" +
			"`system.stats` has the same counters and gauges, without the prefix `kalamdb_` and the " +
			"suffix `_total`. A label's value follows the name after a dot, as in `shard_changes.0`."}
	for _, s := range metrics.Reference() {
		t := table{heading: s.Title, intro: s.Note,
			columns: []string{"name", "type", "labels", "description"}}
		for _, m := range s.Metrics {
			labels := code(strings.Join(slices.Sorted(slices.Values(m.Labels)), "`, `"))
			t.rows = append(t.rows, []string{code(m.Name), m.Type, labels, m.Help})
		}
		p.parts = append(p.parts, t)
	}
	return p
}
