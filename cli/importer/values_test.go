package importer_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/importer"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const anyColumns = `(id BIGINT AUTO_INCREMENT PRIMARY KEY, n BIGINT, f DOUBLE, text TEXT, day DATE, at TIMESTAMP,
	raw BYTES)`

func TestRun_stores_the_values_in_the_file_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	table := p.table("t", anyColumns)
	skipUnnamed := importer.Options{Columns: map[string]string{"": ""}}
	for name, c := range map[string]struct {
		file, content string
		o             importer.Options
		column        string
		want          []string
		note          string
	}{
		"several arrays": {file: "a.json", content: "[{\"n\":1},{\"n\":2}]\n[]\n[{\"n\":3}]{\"n\":4}", column: "n",
			want: []string{"1", "2", "3", "4"}},
		"empty bytes in JSON": {file: "a.json", content: `{"raw":""}{"raw":null}`, column: "raw", want: []string{"", "NULL"}},
		"empty bytes in CSV":  {content: "n,raw\n1,\"\"\n2,\n", column: "raw", want: []string{"", "NULL"}},
		"fractions of seconds in JSON": {file: "a.json", column: "at",
			content: `{"at":1775210400.25}{"at":1.7752104005e9}{"at":1775210400000.5}{"at":"1775210400.1229999"}`,
			want: []string{"2026-04-03T10:00:00.250000Z", "2026-04-03T10:00:00.500000Z", "2026-04-03T10:00:00.000500Z",
				"2026-04-03T10:00:00.123000Z"}},
		"fractions of seconds in CSV": {content: "n;at\n1;1775210400,25\n2;1775210400.0\n", column: "at",
			want: []string{"2026-04-03T10:00:00.250000Z", "2026-04-03T10:00:00Z"}},
		"dots, with the month first": {content: "day\n03.04.2026\n3 May 2026\n", o: importer.Options{Dates: "mdy"},
			column: "day", want: []string{"2026-03-04", "2026-05-03"}},
		"dots and names, with the year first": {content: "day\n26.04.03\n26-May-03\n", o: importer.Options{Dates: "ymd"},
			column: "day", want: []string{"2026-04-03", "2026-05-03"}},
		"dots, without a flag": {content: "day\n03.04.2026\n", column: "day", want: []string{"2026-04-03"}},
		"exponents that lost nothing": {content: "n\n1e+15\n1.23456789012E+11\n1.5E+3\n", column: "n",
			want: []string{"1000000000000000", "123456789012", "1500"}},
		"an exponent in a float": {content: "f\n1.5E+17\n", column: "f", want: []string{"150000000000000000"}},
		"an unnamed first field": {content: "Report,,\n,n,text\n0,7,a\n1,8,b\n", o: skipUnnamed, column: "n", want: []string{"7", "8"}},
		"an unnamed last field":  {content: "n,text,\n7,a,x\n8,b\n", o: skipUnnamed, column: "n", want: []string{"7", "8"}},
		"an unnamed field with a column": {content: ",text\n5,a\n", o: importer.Options{Columns: map[string]string{"": "n"}},
			column: "n", want: []string{"5"}},
		"line ends in quotes": {content: "text\r\n\"a\r\nb\nc\"\r\n", column: "text", want: []string{"a\r\nb\nc"}},
		"line ends in a second quoted field": {content: "n,text\r\n\"1\",\"a\r\nb\" \r\n\"2\",\r\n", column: "text",
			want: []string{"a\r\nb", "NULL"}},
		"titles": {content: "Report\n\nMarch\nn,text\n1,a\n", column: "n", want: []string{"1"},
			note: "skipped 2 lines above the header, starting at line 1"},
		"empty rows": {content: "n,text\n1,a\n,\n\n", column: "n", want: []string{"1"},
			note: "skipped 1 empty row, starting at line 3; use --keep-empty-rows"},
		"empty rows that are wanted": {content: "n,text\n1,a\n,\n\n", o: importer.Options{KeepEmptyRows: true}, column: "n",
			want: []string{"1", "NULL"}},
		"NDJSON without rows": {file: "a.ndjson", column: "n", note: "is empty"},
		"system columns":      {content: "n,_seq\n1,2\n", column: "n", want: []string{"1"}, note: "the server sets: _seq"},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Must(t, p.server.Root(), "DELETE FROM "+table)
			c.o.Table = table
			_, notes, err := p.run("in-"+c.file, c.content, c.o)
			if err != nil || !strings.Contains(notes, c.note) {
				t.Fatalf("%v\ngot notes %q, want %q", err, notes, c.note)
			}
			rows := testkit.Must(t, p.server.Root(), "SELECT "+c.column+" FROM "+table+" ORDER BY id").Strings()
			if got := slices.Concat(rows...); !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestRun_rejects_incomplete_input_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	table := p.table("t", anyColumns)
	for _, c := range []struct{ file, content, want string }{
		{"a.json", `[{"n":1},{"n":2}`, "before its array is closed"},
		{"a.json", "[{\"n\":1},\n", "ends at line 2 before its array is closed"},
		{"a.json", "", "is empty"},
		{"a.json", `[{"n":1}][`, "before its array is closed"},
		{"a.json", "[{\"n\":1}]\nmore", "line 2 is not a valid JSON object"},
		{"a.json", `[{"n":1}]]`, "line 1 is not a valid JSON object"},
		{"a.json", `{"n":1,"n":2}`, `the property "n" twice`},
		{"a.json", "{\"text\":\"a\x00\"}", "zero bytes"},
		{"a.csv", "text\nfirst\nsec\x00\x00", "line 3 contains zero bytes"},
		{"a.csv", ",n\n0,7\n", "skip it with --column ="},
		{"a.csv", "n\n1.2346E+17\n", "rounded by a spreadsheet"},
		{"a.csv", "n\n1E+17\n", "rounded by a spreadsheet"},
		{"a.csv", "n\n1.23456789012346E+017\n", "rounded by a spreadsheet"},
		{"a.csv", "n\n1.2345678901234568e+17\n", "rounded by a spreadsheet"},
		{"a.csv", "at\n46125.5\n", "format the column as a date"},
	} {
		_, notes, err := p.run(c.file, c.content, importer.Options{Table: table})
		if err == nil || !strings.Contains(notes+err.Error(), c.want) {
			t.Errorf("%q: got %v %s, want %q", c.content, err, notes, c.want)
		}
	}
	testkit.WantRows(t, p.server.Root(), "SELECT COUNT(*) FROM "+table, []string{"0"})

	table = p.table("required", "(id INT PRIMARY KEY, text TEXT)")
	_, notes, err := p.run("a.json", "{\"text\":\"a\"}\n{\"id\":1}", importer.Options{Table: table})
	if err == nil || !strings.Contains(notes, "before line 2 have no value for required column id") {
		t.Errorf("a key that the first row lacks: %v %s", err, notes)
	}
}

func TestRun_reads_null_as_JSON_where_NULL_is_not_allowed_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	table := p.table("t", "(id INT PRIMARY KEY, a JSON NOT NULL, b JSON NOT NULL DEFAULT '1', c JSON, n INT NOT NULL DEFAULT 7)")
	_, notes, err := p.run("a.ndjson", `{"id":1,"a":null,"b":null,"c":null,"n":null}{"id":2,"a":"null"}`,
		importer.Options{Table: table})
	if err != nil {
		t.Fatal(err, notes)
	}
	testkit.WantRows(t, p.server.Root(), "SELECT CAST(a AS CHAR), CAST(b AS CHAR), c IS NULL, n FROM "+table+" ORDER BY id",
		[]string{"null", "null", "true", "7"}, []string{`"null"`, "1", "true", "7"})
	if !strings.Contains(notes, "null in column c is read as NULL") {
		t.Errorf("the notes are %q", notes)
	}
	_, notes, err = p.run("b.ndjson", `{"id":3,"a":1,"c":null}{"id":4,"a":1}`, importer.Options{Table: table, JSONNull: true})
	if err != nil {
		t.Fatal(err, notes)
	}
	testkit.WantRows(t, p.server.Root(), "SELECT CAST(c AS CHAR) FROM "+table+" WHERE id > 2 ORDER BY id",
		[]string{"null"}, []string{"NULL"})
}

func TestRun_checks_the_types_of_MySQL_before_it_writes_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	table := p.table("t", "(y YEAR, b BIT(2), s SET('r', 'w'), d DECIMAL(3, 1) UNSIGNED)")
	_, notes, err := p.run("a.csv", "y,b,s,d\n99,3,\"w,r\",0\n1900,,,\n,4,,\n,,x,\n,,,-1\n", importer.Options{Table: table})
	if err == nil || !strings.Contains(err.Error(), "errors in 4 of 5 rows") {
		t.Error(err, notes)
	}
}
