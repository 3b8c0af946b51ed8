package doctor_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/doctor"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// TestExamine_advisesValidSQL sends every statement that is advised to a server.
func TestExamine_advisesValidSQL_system(t *testing.T) {
	t.Parallel()
	r, err := doctor.Examine(t.Context(), patient(map[string][][]string{
		"backup_trials_failed": {{"1"}}, "backup_shipping_delay_seconds": {{"90"}}, "erasure_age_seconds": {{"7200"}},
		"'stalled') FROM system.shards": {{"0", "1", "1"}},
		"system.backups":                {{"failed", "1", "", "", "s3", "b2"}, {"completed", "1", "", "", "s3", "b1"}},
		"system.settings":               {{"backup.storage", "safe"}, {"server.host", "localhost"}},
		"system.flows":                  {{"chat.welcome", "its table is gone"}},
		"system.flow_dead_letters":      {{"chat.welcome", "2", "7-3-922597592561352704"}},
		"system.topic_dead_letters":     {{"chat.news", `it's\`, "1"}},
		"system.slow_queries":           {{"DELETE FROM t", "1", "2000", "alice", "", "12:00", "0", "DELETE", "root", ""}},
	}))
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.New(client.Options{
		URL: testkit.Start(t).URL, User: "root", Password: blackbox.RootPassword,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	keyword, sent := regexp.MustCompile(`\b[A-Z]{4,}\b`), 0
	for _, f := range r.Findings {
		if keyword.MatchString(f.Do) {
			t.Errorf("%q has SQL that is not checked", f.Do)
		}
		if f.SQL == "" {
			continue
		}
		sent++
		_, err := c.Query(t.Context(), strings.ReplaceAll(f.SQL, "/mnt/backups", t.TempDir()))
		if err != nil && !strings.HasSuffix(string(fault.CodeOf(err)), "NOT_FOUND") {
			t.Errorf("%s: %v", f.SQL, err)
		}
	}
	if sent != 11 {
		t.Errorf("%d statements in %+v", sent, r.Findings)
	}
}

// TestExamine_namesPagesThatExist follows the references to the manual.
func TestExamine_namesPagesThatExist(t *testing.T) {
	files, err := filepath.Glob("../../internal/doctor/*.go")
	if err != nil {
		t.Fatal(err)
	}
	link := regexp.MustCompile(`(docs/[a-z-]+\.md)(?:#([a-z-]+))?`)
	for _, file := range files {
		code, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(string(code), -1) {
			page, err := os.ReadFile("../../" + m[1])
			heading := regexp.MustCompile(`(?im)^#+ ` + strings.ReplaceAll(m[2], "-", "[ -]") + `$`)
			if err != nil || m[2] != "" && !heading.Match(page) {
				t.Errorf("%s refers to %s, which does not exist", file, m[0])
			}
		}
	}
}
