// Command docgen writes the generated parts of the docs: the reference from tables in the code, and
// the benchmark and capacity figures from the files that tests/bench records.
//
// With -check it writes nothing, and fails if a page is out of date.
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
)

func main() {
	check := flag.Bool("check", false, "compare instead of writing")
	flag.Parse()
	if err := run(*check); err != nil {
		fmt.Fprintln(os.Stderr, "docgen:", err)
		os.Exit(1)
	}
}

func run(check bool) error {
	root, err := testkit.Root()
	if err != nil {
		return err
	}
	all, err := figureBlocks(root)
	if err != nil {
		return err
	}
	reference, err := pages()
	if err != nil {
		return err
	}
	for _, p := range reference {
		all["docs/reference/"+p.file] = []block{{wholeFile, string(p.text())}}
	}
	for module := range subjects {
		tables, err := packageTables(root, module)
		if err != nil {
			return err
		}
		all[module+"/README.md"] = []block{{"packages", tables}}
	}
	return update(root, all, !check)
}

// update writes the outdated pages, or else returns an error that names them. If a page lacks a
// mark, it writes none.
func update(root string, all map[string][]block, write bool) error {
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
		return fmt.Errorf("out of date: %s; run make docs",
			strings.Join(slices.Sorted(maps.Keys(outdated)), ", "))
	}
	for name, page := range outdated {
		if err := os.WriteFile(filepath.Join(root, name), []byte(page), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// block is generated text, and the name of its mark in a page.
type block struct{ name, text string }

// wholeFile is the name of a block that replaces its file.
const wholeFile = ""

// fill puts each block between its marks in the page.
func fill(page string, list []block) (string, error) {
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
