package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// What stands in the messages of commons/wire: members, paths, headers, types.
var named = regexp.MustCompile("`json:\"([a-z_]+)|(?:Path|Header|Type|Method)[A-Za-z]+ .*= \"([^\"]+)\"")

// A client is written from docs/format/protocol.md alone, so nothing may be missing there.
func TestProtocol_pageNamesAllOfTheMessages(t *testing.T) {
	page, err := os.ReadFile("../../../docs/format/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("../../../commons/wire/*.go")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	found := 0
	for _, file := range files {
		code, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range named.FindAllStringSubmatch(string(code), -1) {
			found++
			if word := regexp.QuoteMeta(m[1] + m[2]); !regexp.MustCompile(`(?i)(^|[^a-z_])` + word + `([^a-z_]|$)`).Match(page) {
				t.Errorf("%s: %s is not on the page", filepath.Base(file), m[1]+m[2])
			}
		}
	}
	if found < 100 {
		t.Errorf("found only %d names", found)
	}
}
