// Command scale generates the measured figures in the docs and the README. From the files that make
// bench-docs records, it writes the tables and the chart of docs/reference/benchmarks.md. From
// those and measured.json, which make bench-cluster records, it computes docs/operate/capacity.md:
// the capacity of clusters, and what 10 million users on 100 nodes would take.
//
// With -write it puts the figures into the pages, and with -check it compares them.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/bench/costs"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

func main() {
	check := flag.Bool("check", false, "compare the page with the tables")
	write := flag.Bool("write", false, "put the tables into the page")
	flag.Parse()
	if err := run(*check, *write); err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(1)
	}
}

func run(check, write bool) error {
	root, err := testkit.Root()
	if err != nil {
		return err
	}
	measured, err := costs.Read(filepath.Join(root, "tests", "bench", "scale", "measured.json"))
	if err != nil {
		return err
	}
	benchRun, err := results.Read(filepath.Join(root, results.File))
	if err != nil {
		return err
	}
	bench, err := benchRun.Summarize()
	if err != nil {
		return fmt.Errorf("%s: %w", results.File, err)
	}
	retrieval, err := retrievalTable(root)
	if err != nil {
		return fmt.Errorf("%s: %w", results.RetrievalFile, err)
	}
	history, err := historyTable(root)
	if err != nil {
		return fmt.Errorf("%s: %w", results.HistoryFile, err)
	}
	all := pages(measured, benchRun, bench, retrieval, history)
	if check || write {
		return update(root, all, write)
	}
	for name, list := range all {
		for _, t := range list {
			fmt.Printf("%s in %s\n\n%s\n", t.name, name, t.text)
		}
	}
	return nil
}

// update writes the outdated pages, or else returns an error that names them. If a page lacks a
// mark, it writes none.
func update(root string, all map[string][]table, write bool) error {
	outdated := map[string]string{}
	for name, list := range all {
		page, err := os.ReadFile(filepath.Join(root, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		want, err := fill(string(page), list)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if want != string(page) {
			outdated[name] = want
		}
	}
	if !write && len(outdated) > 0 {
		return fmt.Errorf("the figures in %s differ from the data files; run go run "+
			"./tests/bench/scale -write",
			strings.Join(slices.Sorted(maps.Keys(outdated)), ", "))
	}
	for name, page := range outdated {
		if err := os.WriteFile(filepath.Join(root, name), []byte(page), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// table is generated text, and the name of its mark in a page.
type table struct{ name, text string }

// wholeFile is the name of a table that replaces its file.
const wholeFile = ""

// fill puts each table between its marks in the page.
func fill(page string, list []table) (string, error) {
	for _, t := range list {
		if t.name == wholeFile {
			return t.text, nil
		}
		begin, end := "<!-- "+t.name+" -->\n", "<!-- end -->"
		before, rest, ok := strings.Cut(page, begin)
		if !ok {
			return "", fmt.Errorf("the page has no mark %q", strings.TrimSpace(begin))
		}
		_, after, ok := strings.Cut(rest, end)
		if !ok {
			return "", fmt.Errorf("the page has no %q after %q", end, strings.TrimSpace(begin))
		}
		page = before + begin + t.text + end + after
	}
	return page, nil
}
