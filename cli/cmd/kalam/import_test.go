package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// A process that is killed in the middle of an import leaves what the same command needs to go
// on, and no row comes twice, although the server makes the keys.
func TestKalam_import_goes_on_after_a_kill(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Process(t)
	testkit.Must(t, s.Root(), "CREATE NAMESPACE app")
	testkit.Must(t, s.Root(), "CREATE USER TABLE app.numbers (id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT)")
	const rows = 50_000
	var content strings.Builder
	content.WriteString("n\n")
	for n := range rows {
		fmt.Fprintln(&content, n)
	}
	file := filepath.Join(t.TempDir(), "n.csv")
	if err := os.WriteFile(file, []byte(content.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword)
	args := []string{"import", "app.numbers", file, "--url", s.URL, "--as", "alice"}
	count := func() int {
		r := testkit.Must(t, s.Root().WithUser("alice"), "SELECT COUNT(*) FROM app.numbers").Strings()
		n, err := strconv.Atoi(r[0][0])
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for kills, before := 0, 0; kills < 2; kills++ {
		cmd := exec.Command(testkit.Binary(t, "kalam"), args...)
		cmd.Env = append([]string{"HOME=" + k.home}, k.env...)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "the first rows", func() bool { return count() > before })
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // it was killed
		before = count()
		if before == rows {
			t.Fatal("it was done before it could be killed")
		}
	}
	k.want(0, "50000 rows imported into app.numbers", "", "", args...)
	testkit.WantRows(t, s.Root().WithUser("alice"), "SELECT COUNT(*), COUNT(DISTINCT n), MAX(n) FROM app.numbers",
		[]string{"50000", "50000", "49999"})

	k.want(0, "2 rows imported", "", "n\n1\n2\n", "import", "app.numbers", "-", "--url", s.URL)
	k.want(0, "1 row imported", "", `{"n": 3}`, "import", "app.numbers", "-", "--url", s.URL, "--format", "ndjson")
	testkit.WantRows(t, s.Root(), "SELECT n FROM app.numbers ORDER BY id", []string{"1"}, []string{"2"}, []string{"3"})
	testkit.Must(t, s.Root(), "CREATE GROUP 'room-1'")
	k.want(0, "1 row imported", "", "n\n4\n", "import", "app.numbers", "-", "--url", s.URL, "--group", "room-1")
	k.want(0, "1 row imported", "", "n\n5\n", "import", `app."room-1".numbers`, "-", "--url", s.URL)
	testkit.WantRows(t, s.Root(), `SELECT n FROM app."room-1".numbers ORDER BY id`, []string{"4"}, []string{"5"})
	k.want(1, "", "line 3, column n", "n\n1\nx\n", "import", "app.numbers", "-", "--url", s.URL)
	k.want(2, "", "a single ASCII character", "", append(args, "--separator", "ab")...)
	k.want(2, "", "missing argument FILE", "", "import", "app.numbers")
	k.want(0, "csv\nndjson\nparquet\nchatgpt\nslack\n", "", "", "__complete", "import", "--format", "")
}
