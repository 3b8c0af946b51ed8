package importer_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/importer"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// place is a server with a table for files of sales.
type place struct {
	t      testing.TB
	server *testkit.Server
	client *client.Client
	ns     string
}

func newPlace(t testing.TB) *place {
	s := testkit.Start(t)
	c, err := client.New(client.Options{URL: s.URL, User: blackbox.RootUser, Password: blackbox.RootPassword})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &place{t: t, server: s, client: c, ns: s.Namespace(t)}
}

const salesColumns = `(id BIGINT PRIMARY KEY, name TEXT, price DECIMAL(12, 2), items INT,
	sold DATE, at TIMESTAMP, paid BOOLEAN, note TEXT)`

// table makes a table, or makes it anew, and returns its name.
func (p *place) table(name, columns string) string {
	p.t.Helper()
	name = p.ns + "." + name
	testkit.Must(p.t, p.server.Root(), "DROP TABLE IF EXISTS "+name)
	testkit.Must(p.t, p.server.Root(), "CREATE TABLE "+name+" "+columns)
	return name
}

// run imports a file of the given content.
func (p *place) run(name, content string, o importer.Options) (importer.Report, string, error) {
	p.t.Helper()
	if o.File == "" {
		o.File = filepath.Join(p.t.TempDir(), name)
	}
	if err := os.WriteFile(o.File, []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
	return p.runFile(o)
}

func (p *place) runFile(o importer.Options) (importer.Report, string, error) {
	var notes strings.Builder
	o.Client, o.Notes = p.client, &notes
	r, err := importer.Run(p.t.Context(), o)
	return r, notes.String(), err
}

func (p *place) rows(table string) [][]string {
	p.t.Helper()
	return testkit.Must(p.t, p.server.Root(), "SELECT * FROM "+table+" ORDER BY 1").Strings()
}

const clean = `id,name,price,items,sold,at,paid,note
1,Müller,1234.50,1500,2026-04-13,2026-04-13T08:30:00Z,true,"Hello, world"
2,=1+1,0.75,20,2026-05-01,2026-05-01T17:05:10Z,false,
3,007,99.99,3,2026-12-24,2026-12-24T00:00:00Z,true,1e5
`

// replace returns the clean file with texts replaced, given in pairs.
func replace(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(clean) }

func encoded(t *testing.T, e interface{ String(string) (string, error) }, text string) string {
	t.Helper()
	s, err := e.String(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRun_reads_files_as_people_save_them_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	table := p.table("clean", salesColumns)
	if _, _, err := p.run("a.csv", clean, importer.Options{Table: table}); err != nil {
		t.Fatal(err)
	}
	want := p.rows(table)
	if len(want) != 3 || want[1][1] != "=1+1" || want[2][1] != "007" || want[2][7] != "1e5" {
		t.Fatalf("the clean file gave %v", want)
	}
	semicolons := strings.ReplaceAll(strings.ReplaceAll(clean, "Hello, world", "Hello; world"), ",", ";")
	semicolons = strings.ReplaceAll(semicolons, "Hello; world", "Hello, world")
	utf16 := func(end unicode.Endianness, mark unicode.BOMPolicy) string {
		return encoded(t, unicode.UTF16(end, mark).NewEncoder(), clean)
	}
	inQuotes := strings.NewReplacer(`"Hello, world"`, `"Hello, world"`, ",", `","`, "\n", "\"\n\"").Replace(clean)
	inQuotes = strings.ReplaceAll(`"`+strings.TrimSuffix(inQuotes, `"`), `""Hello, world""`, `"Hello, world"`)
	for name, file := range map[string]string{
		"with a byte-order mark":             "\ufeff" + clean,
		"UTF-16":                             utf16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16 without a mark":              utf16(unicode.BigEndian, unicode.IgnoreBOM),
		"Windows-1252":                       encoded(t, charmap.Windows1252.NewEncoder(), clean),
		"lines of Windows":                   strings.ReplaceAll(clean, "\n", "\r\n"),
		"lines of an old Mac":                strings.ReplaceAll(clean, "\n", "\r"),
		"semicolons":                         semicolons,
		"semicolons named in the first line": "sep=;\n" + semicolons,
		"tabs":                               strings.ReplaceAll(semicolons, ";", "\t"),
		"bars":                               strings.ReplaceAll(semicolons, ";", "|"),
		"a space behind each comma":          strings.ReplaceAll(strings.ReplaceAll(clean, ",", ", "), ",  ", ", "),
		"a header in capitals with spaces":   replace("id,name,price", " ID , Name ,PRICE "),
		"rows above the header":              "Sales 2026,,,,,,,\n\n# exported today\n" + clean,
		"empty rows":                         replace("\n2,", "\n\n,,,,,,,\n2,") + "\n\n",
		"commas behind the last value":       replace("note\n", "note,\n", "\n2", ",\n2", "\n3", ",\n3"),
		"decimal commas": strings.NewReplacer("1234.50", "1.234,50", "0.75", "0,75", "99.99", "99,99",
			"1500", "1.500").Replace(semicolons),
		"thousands with spaces":      replace("1234.50", "1\u00a0234.50", "1500", "1 500"),
		"dates day first":            replace("2026-04-13,", "13/04/2026,", "2026-05-01,", "01/05/2026,", "2026-12-24,", "24/12/2026,"),
		"dates month first":          replace("2026-04-13,", "4/13/2026,", "2026-05-01,", "5/1/2026,", "2026-12-24,", "12/24/2026,"),
		"dates with dots":            replace("2026-04-13,", "13.4.2026,", "2026-05-01,", "01.05.2026,", "2026-12-24,", "24.12.26,"),
		"dates in words":             replace("2026-04-13,", "13. April 2026,", "2026-05-01,", "1-May-26,", "2026-12-24,", `"Dec 24, 2026",`),
		"times with AM and PM":       replace("2026-04-13T08:30:00Z", "2026-04-13 8:30 AM", "2026-05-01T17:05:10Z", `"May 1, 2026 5:05:10 PM"`),
		"times since 1970":           replace("2026-04-13T08:30:00Z", "1776069000", "2026-05-01T17:05:10Z", "1777655110000"),
		"times elsewhere":            replace("2026-04-13T08:30:00Z", "2026-04-13 10:30:00+02:00"),
		"yes and no":                 replace("true", "Ja", "false", "nein"),
		"marks":                      replace("true", "x", "false", ""),
		"whole numbers with a point": replace("1500", "1500.0", ",20,", ",2e1,"),
		"all in quotes":              inQuotes,
	} {
		t.Run(name, func(t *testing.T) {
			table := p.table("sales", salesColumns)
			_, notes, err := p.run("a.csv", file, importer.Options{Table: table})
			if err != nil {
				t.Fatalf("%v\n%s", err, notes)
			}
			if got := p.rows(table); !slices.EqualFunc(got, want, slices.Equal) {
				t.Errorf("got  %q\nwant %q", got, want)
			}
		})
	}
}

func TestRun_names_the_cause_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	none := importer.Options{}
	slashes := replace("2026-04-13,", "03/04/2026,", "2026-05-01,", "01/05/2026,", "2026-12-24,", "12/11/2026,")
	grouped := replace("1500,", `"1,500",`, "1234.50", "12", "0.75", "1", "99.99", "2")
	for name, c := range map[string]struct {
		file string
		o    importer.Options
		want []string
	}{
		"a date of two readings":    {slashes, none, []string{"line 2", "sold", "2026-04-03 or 2026-03-04", "--dates"}},
		"a number of two readings":  {grouped, none, []string{"line 2", "items", "1500 or 1.500", "--decimal"}},
		"a number of another kind":  {"id;price;items\n1;12,5;1,500\n", none, []string{"line 2, column items", "not a valid INT", "--decimal"}},
		"dates of both kinds":       {replace("2026-04-13,", "13/04/2026,", "2026-05-01,", "05/20/2026,"), none, []string{"line 3, column sold"}},
		"a word for a number":       {replace(",20,", ",many,"), none, []string{"line 3, column items", "many", "not a number", "--skip-errors"}},
		"a number out of range":     {replace(",20,", ",3000000000,"), none, []string{"line 3, column items", "is out of range for INT"}},
		"a number that was cut":     {replace("\n1,", "\n1.23457E+15,"), none, []string{"line 2, column id", "rounded by a spreadsheet"}},
		"a spreadsheet's date":      {replace("2026-04-13,", "46125,"), none, []string{"line 2, column sold", "format the column as a date"}},
		"an unknown column":         {replace("note\n", "nose\n"), none, []string{"nose", "if you meant note", "--column nose="}},
		"no header":                 {strings.SplitN(clean, "\n", 2)[1], none, []string{"no header line that names columns", "--header"}},
		"a value without a name":    {replace(",items", ","), none, []string{"line 2", "column 4, which has no name"}},
		"a comma too many":          {replace(`"Hello, world"`, "Hello, world"), none, []string{"line 2 has 9 values", "put quotes around"}},
		"a quote without an end":    {replace(`world"`, "world"), none, []string{"line 2 opens a quote"}},
		"text behind a quote":       {replace(`world"`, `world" he said`), none, []string{"line 2 has text after a closing quote"}},
		"NULL as a text":            {replace("=1+1", "NULL"), none, []string{"line 3, column name", "--null"}},
		"a key without a value":     {replace("\n2,", "\n,"), none, []string{"line 3, column id", "requires a value"}},
		"no key":                    {"name\nx\n", none, []string{"column id is required"}},
		"Polish letters":            {replace("Müller", "\xa3ukasz"), none, []string{"line 2", "--encoding"}},
		"two encodings":             {replace("007", "M\xfcller"), none, []string{"line 4 is not UTF-8"}},
		"a spreadsheet":             {"PK\x03\x04...", none, []string{"save it as CSV"}},
		"a header in the middle":    {clean + clean, none, []string{"line 5 repeats the header"}},
		"another encoding":          {replace("Müller", "\x81"), importer.Options{Encoding: "windows-1250"}, []string{"line 2, column name"}},
		"not the encoding":          {replace("Müller", "\xfc"), importer.Options{Encoding: "utf8"}, []string{"line 2 is not UTF-8"}},
		"an empty file":             {"", none, []string{"is empty"}},
		"an unknown format":         {clean, importer.Options{Format: "xml"}, []string{"csv, ndjson or parquet"}},
		"more than a table's name":  {clean, importer.Options{Table: "x; DROP TABLE y"}, []string{"not a valid table name"}},
		"a table that is not there": {clean, importer.Options{Table: p.ns + ".nothing"}, []string{"does not exist"}},
	} {
		t.Run(name, func(t *testing.T) {
			table := p.table("sales", salesColumns)
			if c.o.Table == "" {
				c.o.Table = table
			}
			_, notes, err := p.run("a.csv", c.file, c.o)
			if err == nil {
				t.Fatalf("imported %v", p.rows(table))
			}
			for _, part := range c.want {
				if !strings.Contains(notes+err.Error(), part) {
					t.Errorf("%q is not in:\n%s%v", part, notes, err)
				}
			}
			if rows := p.rows(table); len(rows) > 0 {
				t.Errorf("%v were imported", rows)
			}
		})
	}
	for name, o := range map[string]importer.Options{slashes: {Dates: "mdy"}, grouped: {Decimal: "point"}} {
		o.Table = p.table("sales", salesColumns)
		if _, _, err := p.run("a.csv", name, o); err != nil {
			t.Errorf("with the flag that it names: %v", err)
		}
	}
}

func TestRun_reads_objects_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	lines := `{"id": 1, "name": "a}\"{", "price": 1.5e3, "at": 1776069000, "note": null}
{"id": "2", "ITEMS": 3, "paid": true, "name": "\u00fc", "note": ""}
`
	want := [][]string{
		{"1", `a}"{`, "1500.00", "NULL", "NULL", "2026-04-13T08:30:00Z", "NULL", "NULL"},
		{"2", "ü", "NULL", "3", "NULL", "NULL", "true", ""},
	}
	for name, file := range map[string]string{
		"in lines":    lines,
		"in an array": "[\n" + strings.Replace(lines, "}\n{", "},\n\n{", 1) + "]\n",
		"over lines":  strings.ReplaceAll(lines, ", ", ",\n  "),
		"with a mark": "\ufeff" + lines,
	} {
		table := p.table("sales", salesColumns)
		if _, notes, err := p.run("a.ndjson", file, importer.Options{Table: table}); err != nil {
			t.Errorf("%s: %v\n%s", name, err, notes)
			continue
		}
		testkit.WantRows(t, p.server.Root(), "SELECT * FROM "+table+" ORDER BY id", want...)
	}
	table := p.table("sales", salesColumns)
	for file, part := range map[string]string{
		lines + `{"id": 3, "color": 1}`: "line 3: " + table + " has no column for color",
		lines + `{"name": "\ud83d"}`:    "unpaired surrogate",
		lines + `{"id": 3`:              "line 3 is not a valid JSON object: the file ends",
		lines + `{"id": 3,}`:            "line 3 is not a valid JSON object",
		lines + `5`:                     "line 3 is not a valid JSON object",
	} {
		if _, _, err := p.run("a.ndjson", file, importer.Options{Table: table}); err == nil ||
			!strings.Contains(err.Error(), part) {
			t.Errorf("%s: %v, want %q", file, err, part)
		}
	}
}

func TestRun_emptyEnumLabel_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	table := p.table("labels", `(id INT PRIMARY KEY, optional ENUM('', 'a'),
		filled ENUM('', 'a') NOT NULL DEFAULT 'a', required ENUM('', 'a') NOT NULL)`)
	const csv = "id,optional,filled,required\n1,,,\n2,\"\",\"\",\"\"\n"
	if _, notes, err := p.run("a.csv", csv, importer.Options{Table: table}); err != nil {
		t.Fatal(err, notes)
	}
	testkit.WantRows(t, p.server.Root(), "SELECT optional, filled, required FROM "+table+" ORDER BY id",
		[]string{"NULL", "a", ""}, []string{"", "", ""})
}

func TestRun_fills_every_type_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	table := p.table("types", `(id BIGINT AUTO_INCREMENT PRIMARY KEY, b BYTES, j JSON, u UUID,
		e ENUM('it''s', 'b,c'), v EMBEDDING(2), f DOUBLE, t TIME, s VARCHAR(3) NOT NULL DEFAULT 'abc',
		n SMALLINT UNSIGNED NOT NULL DEFAULT 7)`)
	const csv = `b;j;u;e;v;f;t;s;n
aGk=;"{""a"": [1]}";01890a5dac96774bbcceb302099a8057;it's;[1, 2.5];1,5;8:30 pm;äöü;65535
;;;b,c;;-0,25;10:00;"";
`
	if _, notes, err := p.run("a.csv", csv, importer.Options{Table: table}); err != nil {
		t.Fatal(err, notes)
	}
	const object = `{"j": "text", "e": "it's", "v": [1, 2], "u": null}`
	if _, notes, err := p.run("a.json", object, importer.Options{Table: table}); err != nil {
		t.Fatal(err, notes)
	}
	testkit.WantRows(t, p.server.Root(), "SELECT b, j, u, e, v, f, t, s, n FROM "+table+" ORDER BY id",
		[]string{"aGk=", `{"a":[1]}`, "01890a5d-ac96-774b-bcce-b302099a8057", "it's", "[1,2.5]", "1.5", "20:30:00.000000", "äöü", "65535"},
		[]string{"NULL", "NULL", "NULL", "b,c", "NULL", "-0.25", "10:00:00.000000", "", "7"},
		[]string{"NULL", `text`, "NULL", "it's", "[1,2]", "NULL", "NULL", "abc", "7"})
	for value, part := range map[string]string{
		"b\n???": "base64", "e\nx": "is not one of it's, b,c", "v\n[1]": "EMBEDDING(2)", "s\nabcd": "longer than 3 characters",
		"j\n{a": "is not a valid JSON", "n\n-1": "is out of range",
	} {
		if _, notes, err := p.run("a.csv", value, importer.Options{Table: table}); err == nil ||
			!strings.Contains(notes+err.Error(), part) {
			t.Errorf("%q: %v %s, want %q", value, err, notes, part)
		}
	}
}
