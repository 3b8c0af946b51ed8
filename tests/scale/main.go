// Command scale computes the tables of docs/operate/capacity.md, and the README's summary: the
// capacity of clusters from measured.json, which make bench-cluster records, and what 10 million
// users on 100 nodes would take. With -write it puts them into the pages, and with -check it
// compares them.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/bench/costs"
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
	measured, err := costs.Read(filepath.Join(root, "tests", "scale", "measured.json"))
	if err != nil {
		return err
	}
	for name, list := range pages(measured) {
		if check || write {
			if err := update(filepath.Join(root, name), list, write); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			continue
		}
		for _, t := range list {
			fmt.Printf("%s in %s\n\n%s\n", t.name, name, t.text)
		}
	}
	return nil
}

// update writes a page's tables, or else returns an error if they are outdated.
func update(file string, list []table, write bool) error {
	page, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	want, err := fill(string(page), list)
	switch {
	case err != nil:
		return err
	case write:
		return os.WriteFile(file, []byte(want), 0o644)
	case want != string(page):
		return errors.New("its tables are outdated; run go run ./tests/scale -write")
	}
	return nil
}

type table struct{ name, text string }

// fill puts each table between its marks in the page.
func fill(page string, list []table) (string, error) {
	for _, t := range list {
		begin, end := "<!-- "+t.name+" -->\n", "<!-- end -->"
		before, rest, ok := strings.Cut(page, begin)
		if !ok {
			return "", fmt.Errorf("the page has no mark %q", strings.TrimSpace(begin))
		}
		_, after, ok := strings.Cut(rest, end)
		if !ok {
			return "", fmt.Errorf("the page has no %q behind %q", end, strings.TrimSpace(begin))
		}
		page = before + begin + t.text + end + after
	}
	return page, nil
}
