package syntax

import (
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

var rewriteFlag = flag.Bool("rewrite", false, "rewrite the expected results in testdata")

// resultPrefix starts the line with the expected result of the statement above it. Lines that start with -- are comments.
const resultPrefix = "  => "

func readLines(t testing.TB, path string) []string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(string(data), "\n")
}

func isStatement(line string) bool {
	return line != "" && !strings.HasPrefix(line, "--") && !strings.HasPrefix(line, resultPrefix)
}

func dataFiles(t testing.TB) []string {
	t.Helper()
	paths, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no data files: %v", err)
	}
	return paths
}

func TestParse(t *testing.T) {
	for _, path := range dataFiles(t) {
		t.Run(filepath.Base(path), func(t *testing.T) {
			lines := readLines(t, path)
			var rewritten []string
			for i, line := range lines {
				if !strings.HasPrefix(line, resultPrefix) {
					rewritten = append(rewritten, line)
				}
				if !isStatement(line) {
					continue
				}
				got := resultPrefix + describe(line)
				rewritten = append(rewritten, got)
				if want := lines[min(i+1, len(lines)-1)]; got != want && !*rewriteFlag {
					t.Errorf("%s:%d: %s\ngot  %s\nwant %s", path, i+1, line, got, want)
				}
			}
			if *rewriteFlag {
				if err := os.WriteFile(path, []byte(strings.Join(rewritten, "\n")), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func mustScan(t testing.TB, sql string) *Text {
	t.Helper()
	text, err := Scan(sql)
	if err != nil {
		t.Fatalf("Scan(%q): %v", sql, err)
	}
	return text
}

func mustParse(t testing.TB, text *Text) *Statement {
	t.Helper()
	st, err := Parse(text)
	if err != nil {
		t.Fatalf("Parse(%.200q): %v", text.SQL, err)
	}
	return st
}

func TestPositions(t *testing.T) {
	text := mustScan(t, `SELECT a, t.a, ns.t.a, lower("a"), 'x' FROM ns."bob".t`)
	s := mustParse(t, text).Query.Select
	call, table := s.Items[3].Expr.(*Call), s.From.(*TableName)
	quoted := call.Args[0].(*Column).Name.Pos
	for want, pos := range map[int]Pos{
		8: s.Items[0].Expr.(*Column).Name.Pos, 11: s.Items[1].Expr.(*Column).Name.Pos, 16: s.Items[2].Expr.(*Column).Name.Pos,
		24: call.Pos, 30: quoted, 36: s.Items[4].Expr.(*Arg).Pos, 45: table.Name.Pos, 48: table.OwnerPos, 0: 0,
	} {
		if got := text.Offset(pos); got != want {
			t.Errorf("token %d is at offset %d, want %d", pos, got, want)
		}
	}
	if !text.DoubleQuoted(quoted) || text.DoubleQuoted(table.OwnerPos) || text.DoubleQuoted(call.Pos) || text.DoubleQuoted(0) {
		t.Error("DoubleQuoted must hold only for the unqualified name in double quotes")
	}
}

func TestNestingLimit(t *testing.T) {
	nested := func(n int) string { return strings.Repeat("SELECT (", n-1) + "SELECT 1" + strings.Repeat(")", n-1) }
	mustParse(t, mustScan(t, nested(maxDepth)))
	if _, err := Parse(mustScan(t, nested(maxDepth+1))); !fault.Is(err, fault.Unsupported) {
		t.Errorf("got %v, want UNSUPPORTED", err)
	}
}

func TestLongChainIsFlat(t *testing.T) {
	const terms = 5000
	st := mustParse(t, mustScan(t, "SELECT a FROM t WHERE a = 0"+strings.Repeat(" OR a = 1", terms-1)))
	if got := len(st.Query.Select.Where.(*Call).Args); got != terms {
		t.Errorf("OR has %d operands, want %d", got, terms)
	}
}

// sibling returns a statement of the same shape with other spacing, and with other values for the literals that are not pinned.
func sibling(text *Text, pinned []int) string {
	keep := map[int]bool{}
	for _, arg := range pinned {
		keep[arg] = true
	}
	others := map[string]string{"#s": `'it''s'`, "#n": "7.5", "#x": "x'AB'", "#b": "b'11'", "#o": `"someone else"`}
	var b strings.Builder
	arg := text.Params
	for i := range text.tokens {
		s := text.text(i)
		if text.isLiteral(i) || text.isOwnerID(i) {
			if !keep[arg] {
				s = others[text.mark(i)]
			}
			arg++
		}
		if s == "/" {
			s += " " // the lexer refuses //, even if the second slash begins a comment
		}
		b.WriteString(s + "/* */")
	}
	return b.String()
}

// FuzzParse checks that no input causes a panic, and that the tree depends only on the shape and the pinned values.
func FuzzParse(f *testing.F) {
	f.Add("SELECT 0/0")
	for _, path := range dataFiles(f) {
		for _, line := range readLines(f, path) {
			if isStatement(line) {
				f.Add(line)
			}
		}
	}
	f.Fuzz(func(t *testing.T, sql string) {
		text, err := Scan(sql)
		if err != nil {
			return
		}
		st, err := Parse(text)
		if err != nil {
			if e := fault.From(err); e.Err != nil && detail.ReasonOf(e) != detail.Syntax || e.Position > len(sql) {
				t.Fatalf("Parse(%q): %v at %d, caused by %v", sql, e, e.Position, e.Err)
			}
			return
		}
		other := mustScan(t, sibling(text, st.Pinned))
		if other.Shape != text.Shape {
			t.Fatalf("%q has the shape %q, want %q", other.SQL, other.Shape, text.Shape)
		}
		if !reflect.DeepEqual(st, mustParse(t, other)) {
			t.Fatalf("trees differ:\n%s\n%s", describe(sql), describe(other.SQL))
		}
	})
}

func TestReservedWordsAsNames(t *testing.T) {
	for _, template := range []string{
		"SELECT id, ~, n AS ~ FROM app.~ AS ~ WHERE ~.~ = 5 AND ~ > 1 ORDER BY id, ~.~ DESC LIMIT 1",
		"SELECT ~, COUNT(*) FROM app.~ GROUP BY ~ HAVING ~ > 4",
		"INSERT INTO app.~ (id, ~) VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET ~ = excluded.~",
		"UPDATE app.~ SET n = 1, ~ = ~ + 1 WHERE ~ = 5 RETURNING id, ~",
		"DELETE FROM app.~ WHERE ~ IS NOT NULL AND ~ = 4",
	} {
		plain := describe(strings.ReplaceAll(template, "~", "plain"))
		for word := range reserved {
			if constants[word] {
				continue
			}
			word = strings.ToLower(word)
			sql := strings.ReplaceAll(template, "~", word)
			if got, want := describe(sql), strings.ReplaceAll(plain, "plain", word); got != want {
				t.Errorf("%s\ngot  %s\nwant %s", sql, got, want)
			}
		}
	}
}
