package crash_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestAccidents repairs team chat with the statements of the guide.
func TestAccidents(t *testing.T) {
	t.Parallel()
	const query = "SELECT _owner, id, sender, text FROM chat.*.messages ORDER BY 1, 2"
	storage := "filesystem WITH (uri = '" + t.TempDir() + "')"
	s := testkit.Start(t)
	root := s.Root()
	testkit.Must(t, root, readSource(t, "examples/team-chat/schema.sql"))
	testkit.Must(t, root, "CREATE STORAGE safe TYPE "+storage)
	waitFor(t, root, "BACKUP DATABASE TO STORAGE safe")
	ana := s.User(t, "ana")
	for _, room := range []string{"one", "two"} {
		testkit.Must(t, root, "CREATE GROUP '"+room+"'; ALTER GROUP '"+room+"' ADD MEMBER 'ana'")
		ana.Group = room
		testkit.Must(t, ana, "INSERT INTO chat.messages (text) VALUES ('hello'), ($1)", room)
	}
	want := testkit.Must(t, root, query).Strings()
	check := func() {
		t.Helper()
		testkit.WantRows(t, root, query, want...)
		testkit.WantRows(t, ana, "SELECT text FROM chat.messages WHERE MATCH (text) AGAINST ('hello')", []string{"hello"})
		testkit.WantCode(t, ana, "INSERT INTO chat.messages (assistant) VALUES ('done')", "PERMISSION_DENIED")
	}

	testkit.Must(t, root, "DROP TABLE chat.messages")
	followGuide(t, root, "A dropped table")
	check()

	before := testkit.Must(t, root, "SELECT CAST(NOW(6) AS CHAR)").Strings()[0][0]
	testkit.Eventually(t, "the next millisecond", func() bool {
		return testkit.Must(t, root, "SELECT 1 WHERE NOW(3) > $1", before).RowCount > 0
	})
	waitFor(t, root, "UPDATE chat.*.messages SET text = 'oops'")
	testkit.WantRows(t, root, "SELECT COUNT(*) FROM chat.*.messages WHERE text = 'oops'", []string{"4"})
	followGuide(t, root, "A wrong UPDATE", "2027-01-05 10:00:00", before)
	check()

	waitFor(t, root, "BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	s.Process(t).Kill()
	root = testkit.Start(t).Root()
	ana.URL = root.URL
	followGuide(t, root, "A lost machine", "s3 WITH (uri = 's3://bucket/kalamdb?region=eu-west-1')", storage)
	check()
}

// followGuide runs the first example under a heading, with some of its values replaced.
func followGuide(t *testing.T, c *blackbox.Client, heading string, replacements ...string) {
	t.Helper()
	_, text, _ := strings.Cut(readSource(t, "docs/operate/restore.md"), "## "+heading)
	_, text, _ = strings.Cut(text, "```sql\n")
	text, _, _ = strings.Cut(text, "```")
	for pair := range slices.Chunk(replacements, 2) {
		if !strings.Contains(text, pair[0]) {
			t.Fatalf("the example under %q lacks %q", heading, pair[0])
		}
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	waitFor(t, c, text)
}

func readSource(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile("../../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
