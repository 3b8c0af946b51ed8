package main_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// awkwardValues has, for each column type, literals that are easy to lose on the way through CSV.
var awkwardValues = map[string][]string{
	"BOOLEAN":           {"TRUE", "FALSE"},
	"TINYINT":           {"-128", "127"},
	"SMALLINT":          {"-32768", "0"},
	"INT":               {"-2147483648", "1000"},
	"BIGINT":            {"-9223372036854775808", "9223372036854775807", "9007199254740993"},
	"TINYINT UNSIGNED":  {"255"},
	"SMALLINT UNSIGNED": {"65535"},
	"INT UNSIGNED":      {"4294967295"},
	"BIGINT UNSIGNED":   {"18446744073709551615"},
	"FLOAT":             {"1.234", "0.1", "3.4028234e38", "1e-45", "16777216"},
	"DOUBLE":            {"1.234", "1.7976931348623157e308", "5e-324", "1e20", "1.23457e21", "-1e-7", "123456789012345678e0"},
	"DECIMAL(65, 3)":    {"1.234", "1.500", "-0.001", "'" + strings.Repeat("9", 62) + ".999'"},
	"TEXT": {"''", "' '", "' a '", `'a\r\nb'`, `'a\rb\n'`, `'\r'`, "'NULL'", `'\\N'`, `'a\0b'`, `'"'`, "'=1+1'", "'007'", "'v'",
		"'id;v'", "'id,v'", `'id\tv'`, "'é\u00a0\ufeff\ufffd🙂'"},
	"BYTES":        {"''", "X'00ff'", "X'3542cb'", "X'fbef'"}, // the third is NULL in base64
	"JSON":         {`'"5"'`, `'""'`, `'"true"'`, `'"null"'`, `'"a b"'`, "'5'", "'true'", `'{"a":[null,"\\r\\n",12345678901234567890]}'`},
	"DATE":         {"'0001-01-01'", "'2026-03-04'", "'9999-12-31'"},
	"TIME":         {"'-838:59:59.999999'", "'-00:00:01'", "'00:00:00'", "'100:00:00.5'"},
	"DATETIME":     {"'0001-01-01 00:00:00'", "'9999-12-31 23:59:59.999999'"},
	"TIMESTAMP":    {"'1969-12-31 23:59:59.000001'"},
	"UUID":         {"'01890a5d-ac96-774b-bcce-b302099a8057'"},
	"EMBEDDING(2)": {"'[0.1,-1e-30]'"},
	`ENUM('NULL', 'a\\b', 'it''s', ' x', '1', 'b,c')`: {"'NULL'", `'a\\b'`, "'it''s'", "' x'", "'1'", "'b,c'"},
}

func TestKalam_imports_its_own_csv(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	ns := s.Namespace(t)
	s.Process(t) // for a token, which saves each run of kalam the time of a login
	alice := s.User(t, "alice")
	token := strings.TrimPrefix(alice.Authorization, "Bearer ")
	k := newKalam(t, "KALAM_URL="+s.URL)
	c, err := client.New(client.Options{URL: s.URL, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	asJSON := func(sql string) (rows []byte) {
		r, err := c.Query(t.Context(), sql)
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range r.Rows {
			rows = row.AppendJSON(rows)
		}
		return rows
	}
	tables := 0
	// roundTrip copies the selected columns of new rows through CSV, and compares the copy.
	roundTrip := func(columns, selected, values string, flags ...string) {
		t.Helper()
		tables++
		from, to := fmt.Sprintf("%s.a%d", ns, tables), fmt.Sprintf("%s.b%d", ns, tables)
		testkit.Must(t, s.Root(), fmt.Sprintf("CREATE TABLE %s %s; CREATE TABLE %s %[2]s", from, columns, to))
		testkit.Must(t, alice, "INSERT INTO "+from+" VALUES "+values)
		query := "SELECT " + selected + " FROM %s ORDER BY id"
		csv, errs, _ := k.run("", "--token", token, "--format", "csv", "-c", fmt.Sprintf(query, from))
		k.want(0, "imported", "", csv, append([]string{"import", to, "-", "--token", token}, flags...)...)
		if got, want := asJSON(fmt.Sprintf(query, to)), asJSON(fmt.Sprintf(query, from)); !bytes.Equal(got, want) {
			t.Errorf("%s: %s\ngot  %s\nwant %s", columns, errs, got, want)
		}
	}
	const key = "(id BIGINT AUTO_INCREMENT PRIMARY KEY, "
	covered := make(map[string]bool)
	for declared, literals := range awkwardValues {
		name, _, _ := strings.Cut(declared, "(")
		covered[name] = true
		rows := "(1, NULL)"
		for i, literal := range literals {
			rows += fmt.Sprintf(", (%d, %s)", i+2, literal)
		}
		roundTrip(key+"v "+declared+")", "id, v", rows)
		if name == "TEXT" {
			roundTrip(key+"v TEXT)", "v", rows, "--keep-empty-rows")
		}
	}
	for _, kind := range value.Kinds() {
		if kind.Column && !covered[kind.SQL] {
			t.Errorf("add values of type %s to awkwardValues", kind.SQL)
		}
	}
	roundTrip(key+"v TEXT DEFAULT 'x')", "v", "(1, '')")
	roundTrip(key+"v TEXT DEFAULT 'x')", "id, v", "(1, NULL)")
	roundTrip(key+"a TEXT, b TEXT)", "a, b", "(1, 'a', 'b'), (2, 'x', 'id;a;b'), (3, ' ', NULL)")
	roundTrip(key+"v JSON)", "id, CAST(v AS CHAR) AS v", `(1, 'null'), (2, NULL), (3, '"5"')`)
	roundTrip(key+"v JSON NOT NULL)", "id, v", "(1, 'null')")

	k.want(0, "", "", "content", "files", "put", "-", ns+"/a.txt", "--token", token)
	file := testkit.Must(t, alice, "SELECT id FROM "+ns+".user_files").Strings()[0][0]
	roundTrip(key+"v FILE)", "id, v", "(1, NULL), (2, "+sqltext.String(file)+")")
}

func TestKalam_csv_safe_has_no_formulas(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword, "KALAM_URL="+s.URL)
	var selected, want []string
	for text, field := range map[string]string{
		"=1+1": "'=1+1", "+1": "'+1", "-1+1": "'-1+1", "@SUM(A1)": "'@SUM(A1)", "＝1": "'＝1", " =1": "' =1",
		"\t=1": "\"\t'=1\"", "a;=1": `"a;'=1"`, "a\n=1": "\"a\n'=1\"", `a;"=1`: `"a;'""=1"`,
		"-1.5": "-1.5", "a=b": "a=b", "": `""`,
	} {
		selected, want = append(selected, sqltext.String(text)+" AS `=v`"), append(want, field)
	}
	k.want(0, "'=v\r\n"+strings.Join(want, ",")+"\r\n", "", "", "--format", "csv-safe", "-c", "SELECT "+strings.Join(selected, ", "))
	k.want(0, "v\r\n=1+1\r\n", "", "", "--format", "csv", "-c", "SELECT '=1+1' AS v")
}
