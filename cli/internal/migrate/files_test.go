package migrate

// These tests are inside the package because they compare checksums and steps.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func loadNamed(t *testing.T, names ...string) ([]*File, error) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("SELECT 1"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Load(dir)
}

func TestLoad_orders_by_number_and_ignores_other_files(t *testing.T) {
	t.Parallel()
	files, err := loadNamed(t, "10_c.SQL", "9-b.up.sql", "9-b.down.sql", "0000_a.sql", "V11__d.sql", "12.sql",
		"20260101120000_e/migration.sql", "0000_a.sql~", "0000_a.sql.bak", "0000_a.sql.orig", ".0000_a.sql.swp", "._0000_a.sql",
		".#0000_a.sql", "#0000_a.sql#", "4913", "README.md", "meta/0000_snapshot.json", "old/0000_a.sql")
	var got []string
	for _, f := range files {
		got = append(got, f.Name)
	}
	const want = "0000_a.sql 9-b.up.sql 10_c.SQL V11__d.sql 12.sql 20260101120000_e/migration.sql"
	if err != nil || strings.Join(got, " ") != want {
		t.Errorf("%q, %v", got, err)
	}
}

func TestLoad_refuses_files_that_it_would_skip_or_repeat(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"1_b.sql":                    `duplicate migration number 1 in "0001_a.sql" and "1_b.sql"`,
		"0001_a copy.sql":            "duplicate",
		"users.sql":                  "has no number",
		"2fa.sql":                    "has no number",
		"0002_b.sql.txt":             "remove .txt",
		"0002_b/up.sql":              "migration.sql",
		"0002_b.sql/x":               "not a regular file",
		"99999999999999999999_b.sql": "too large",
	} {
		if _, err := loadNamed(t, "0001_a.sql", name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}

func TestParseFile_reads_all_encodings_alike(t *testing.T) {
	t.Parallel()
	const text = "-- é\nINSERT INTO t VALUES ('a\n😀');\nSELECT 1;\n"
	utf16 := func(order unicode.Endianness, bom unicode.BOMPolicy) string {
		s, err := unicode.UTF16(order, bom).NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	want, _ := parseFile(1, "f", []byte(text))
	little := utf16(unicode.LittleEndian, unicode.UseBOM)
	for _, variant := range []string{"\ufeff" + text, strings.ReplaceAll(text, "\n", "\r\n"), strings.ReplaceAll(text, "\n", "\r"),
		text + "\n\n", text + "\x1a", strings.TrimSpace(text), little, utf16(unicode.BigEndian, unicode.UseBOM)} {
		got, err := parseFile(1, "f", []byte(variant))
		if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%q: %v, %v", variant, got, err)
		}
	}
	for variant, says := range map[string]string{
		"SELECT 1;\nSELECT '\xe9'":                     "line 2 of f is not valid UTF-8",
		utf16(unicode.LittleEndian, unicode.IgnoreBOM): "save it as UTF-8",
		little + "x":        "save it as UTF-8",
		little + "\x00\xd8": "save it as UTF-8",
	} {
		if _, err := parseFile(1, "f", []byte(variant)); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v", variant, err)
		}
	}
}

func TestParseSteps(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"-- nothing": "",
		"USE a; BEGIN; use namespace `B` /* c */; SELECT 1; COMMIT; SELECT 2":             "1: 4:a 1:b",
		"START TRANSACTION; SELECT 1; ROLLBACK WORK; USE namespace; SELECT 1":             "3: 1: 1:namespace",
		"CREATE PROCEDURE p() DO (SELECT 1; SELECT 2);--> statement-breakpoint\nSELECT 1": "1: 1:",
		"SELECT 1;\nBEGIN; SELECT 1;":           "line 2 of f: the transaction has no COMMIT",
		"BEGIN; BEGIN; COMMIT":                  "already open",
		"COMMIT":                                "no matching BEGIN",
		"BEGIN; ROLLBACK TO s":                  "savepoints",
		"USE a\nSELECT 1":                       "expected USE",
		"\\as ana\nSELECT 1":                    "commands of the shell",
		"SELECT 1; /* open\nSELECT 2;":          "ends inside a comment",
		"-- Up\nSELECT 1;\n\n-- Down\nSELECT 2": "line 4 of f starts a section",
		"SELECT 1;\n# == DOWN: ==\nSELECT 2;":   "line 2 of f starts a section",
		"SELECT 1;\n--Down Migration\nSELECT 2": "line 2 of f starts a section",
		"SELECT 1;\n-- +goose Down\nSELECT 2; ": "line 2 of f starts a section",
	} {
		steps, err := parseSteps("f", text)
		var got []string
		for _, s := range steps {
			got = append(got, fmt.Sprintf("%d:%s", len(s.statements), s.namespace))
		}
		if err == nil && strings.Join(got, " ") != want || err != nil && (want == "" || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %q, %v, want %q", text, got, err, want)
		}
	}
}

func FuzzParseFile(f *testing.F) {
	for _, seed := range []string{"USE a; BEGIN; SELECT 1; COMMIT;", "\xff\xfeS\x00;\x00", "EXECUTE AS 'a(' (INSERT);\r/*"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := parseFile(1, "f", data)
		if err != nil {
			return
		}
		for _, s := range file.steps {
			if s.line() < 1 || s.checksum == "" || s.fitsInTransaction() && s.mayStartJob() {
				t.Errorf("step %+v", s)
			}
		}
	})
}
