package shell_test

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/cli/client/clienttest"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func terminalOf(width int) func(*shell.Options) {
	return func(o *shell.Options) { o.Width = func() int { return width } }
}

func widestLine(text string) (width int) {
	for line := range strings.SplitSeq(text, "\n") {
		width = max(width, utf8.RuneCountInString(line))
	}
	return width
}

const sentence = "Shall we meet at seven in front of the station? I'll bring the tickets, and  you can bring the sandwiches."

func wideResults(t *testing.T) *clienttest.Server {
	s := clienttest.New(t)
	columns := []string{"namespace:Text", "name:Text", "kind:Text", "table_id:BigInt", "schema_version:BigInt", "primary_key:Text",
		"deleted_retention:Text", "comment:Text", "created_at:Timestamp"}
	messages := []any{"chat", "messages", "USER", "7", "1", "id", nil, "Every message that was sent to a room", "2026-04-03T08:30:00Z"}
	marks := []any{"chat", "read_marks", "USER", "8", "2", "group_id, id", "24h", nil, "2026-04-03T08:31:00Z"}
	s.Rows("SHOW TABLES", columns, messages, marks)
	s.Rows("show  tables in chat", columns, messages)
	long := slices.Clone(marks)
	long[1] = "read_marks_of_archived_conversations"
	s.Rows("SHOW TABLES IN old", columns, messages, long)
	s.Rows("SELECT columns", columns, messages, marks)
	s.Rows("SELECT nothing", columns)
	text := []string{"id:Int", "text:Text"}
	s.Rows("SELECT text", text, []any{1, sentence}, []any{22, "二つ 🙂 " + strings.Repeat("二つ ", 20)}, []any{3, ""})
	s.Rows("SELECT sentences", text, []any{1, sentence}, []any{2, " " + sentence + " "})
	s.Rows("SELECT one", text, []any{1, sentence})
	s.Rows("SELECT token", text, []any{1, strings.Repeat("k", 90)}, []any{2, "short"})
	return s
}

func TestShell_fits_wide_results_to_the_terminal(t *testing.T) {
	t.Parallel()
	out, errs, _, _ := play(t, wideResults(t).URL, terminalOf(80), `\dt`, "show  tables in chat;", `\dt old`, "SELECT text;",
		"SELECT one;", "SELECT token;", "SELECT columns;", "SELECT nothing;")
	if errs != "" {
		t.Error(errs)
	}
	golden(t, "narrow.golden", out)
}

func TestShell_wraps_at_any_width_without_losing_words(t *testing.T) {
	t.Parallel()
	s := wideResults(t)
	for width := 25; width <= 120; width++ {
		out, _, _, _ := play(t, s.URL, terminalOf(width), "SELECT sentences;")
		words := strings.Join(strings.Fields(strings.ReplaceAll(out, "│", "")), " ")
		if widestLine(out) > width || strings.Count(words, strings.Join(strings.Fields(sentence), " ")) != 2 {
			t.Errorf("at width %d:\n%s", width, out)
		}
	}
}

func TestShell_wraps_between_wide_characters(t *testing.T) {
	t.Parallel()
	text := strings.Repeat("明日の七時に「駅の前」で会いましょう。チケットはid-12345です、", 3)
	s := clienttest.New(t)
	s.Rows("SELECT text", []string{"id:Int", "author:Text", "text:Text"}, []any{1, "ann", text}, []any{2, "bob", "ok " + text})
	for width := 40; width <= 100; width++ {
		out, _, _, _ := play(t, s.URL, terminalOf(width), "SELECT text;")
		joined := ""
		for line := range strings.SplitSeq(out, "\n") {
			cells := strings.Split(line, "│")
			if len(cells) != 5 {
				continue
			}
			columns := 0
			for _, r := range line {
				if columns++; r >= '、' {
					columns++
				}
			}
			cell := strings.TrimSpace(cells[3])
			if columns != width || strings.IndexAny(cell, "。、」") == 0 || strings.HasSuffix(cell, "「") {
				t.Errorf("at width %d: %s", width, line)
			}
			joined += strings.ReplaceAll(cell, " ", "")
		}
		if joined != "text"+text+"ok"+text || strings.Count(out, "id-12345") != 6 {
			t.Errorf("at width %d:\n%s", width, out)
		}
	}
}

func TestShell_width_affects_only_tables_that_do_not_fit(t *testing.T) {
	t.Parallel()
	s := wideResults(t)
	for setting, width := range map[string]int{`\format json`: 80, `\format ndjson`: 80, `\format csv`: 80, `\format csv-safe`: 80,
		`\x on`: 80, `\format table`: 500} {
		got, _, _, _ := play(t, s.URL, terminalOf(width), setting, "SHOW TABLES;", "SELECT text;")
		want, _, _, _ := play(t, s.URL, nil, setting, "SHOW TABLES;", "SELECT text;")
		if got != want || !strings.Contains(got, "deleted_retention") {
			t.Errorf("%s: got\n%s\nwant\n%s", setting, got, want)
		}
	}
}

func TestShell_fits_snapshots_to_the_terminal(t *testing.T) {
	t.Parallel()
	s := clienttest.New(t)
	s.Commit(1)
	var out screen
	play(t, s.URL, func(o *shell.Options) { o.Out, o.Width = &out, func() int { return 12 } }, `\subscribe SELECT * FROM chat.messages`,
		func() {
			testkit.Eventually(t, "the snapshot", func() bool { return strings.Contains(out.String(), "up to date") })
		})
	if !strings.Contains(out.String(), "text │ message 1\n") {
		t.Errorf("got\n%s", out.String())
	}
}

func TestShell_help_fits_80_columns(t *testing.T) {
	t.Parallel()
	if _, help, _, _ := play(t, clienttest.New(t).URL, nil, `\?`); help == "" || widestLine(help) > 80 {
		t.Errorf("got\n%s", help)
	}
}
