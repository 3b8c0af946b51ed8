package phrase_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

var (
	// formatters are the functions whose texts can be stored as the message or error of a job, a
	// request or a flow's run.
	formatters = regexp.MustCompile(`^(fault\.(New|Wrap)|fmt\.Errorf|detail\.Sprintf|(.*\.)?(Say|Said|said|notef|Failf))$`)
	// userArgument matches the names that the code gives to the ids of users. n.By is a duration.
	userArgument = regexp.MustCompile(`(?i)^((.*\.)?(user|owner|caller|author|bounduser|actor|` +
		`user\(\)|owner\(\)|acting\(\)|shown\(\))|detail\.Owner\(.*|(.{2,}|[^n])\.(by|as)|(u|by|account|target)\.ID)$`)
	verb = regexp.MustCompile(`%[-+#.\d]*(?:\[(\d+)\])?([a-zA-Z%])`)
)

// TestFind_knowsEveryMessage fills in each message of the source code that has a user as an
// argument, and checks that the id is found.
func TestFind_knowsEveryMessage(t *testing.T) {
	files, checked := token.NewFileSet(), 0
	visit := func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok || !formatters.MatchString(types.ExprString(call.Fun)) {
			return true
		}
		if message := render(call.Args); strings.Contains(message, "zed") {
			checked++
			left, _ := detail.Marks("").Replace("CODE: "+message, "zed", "alias")
			if left, _ = detail.Marks("").Replace(left, ident.GroupID("zed").Owner(), "alias"); strings.Contains(left, "zed") {
				t.Errorf("%s: an erasure would leave %q; write \"user %%s\", or add a phrase",
					files.Position(call.Pos()), left)
			}
		}
		return true
	}
	for _, module := range []string{"core", "flows", "sql"} {
		err := filepath.WalkDir(filepath.Join("..", "..", "..", module), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err == nil {
				ast.Inspect(file, visit)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if checked < 30 {
		t.Errorf("only %d messages were found", checked)
	}
}

// render returns the message of a call, with zed for each user and x for other arguments.
func render(args []ast.Expr) string {
	for i, arg := range args {
		format := literal(arg)
		if format == "" {
			continue
		}
		values, next := args[i+1:], 0
		return verb.ReplaceAllStringFunc(strings.ReplaceAll(format, "zed", "sed"), func(text string) string {
			parts := verb.FindStringSubmatch(text)
			if parts[2] == "%" {
				return "%"
			}
			if n, err := strconv.Atoi(parts[1]); err == nil {
				next = n - 1
			}
			word := "x"
			if next < len(values) && userArgument.MatchString(types.ExprString(values[next])) {
				word = "zed"
			}
			if next++; parts[2] == "q" {
				return strconv.Quote(word)
			}
			return word
		})
	}
	return ""
}

// literal returns the text of a string literal or a sum of them, and "" for other expressions.
func literal(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BinaryExpr:
		return literal(e.X) + literal(e.Y)
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return text
		}
	}
	return ""
}
