package main_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// BenchmarkMigrationWait measures the longest edit of a message while team chat's messages get a required column:
//
//	go test ./cli/cmd/kalam -run '^$' -bench MigrationWait -benchtime 1x -timeout 1h
func BenchmarkMigrationWait(b *testing.B) {
	const fill = "UPDATE chat.*.messages SET NAME = CHAR_LENGTH(text)"
	for _, rooms := range []int{40, 400} {
		b.Run(fmt.Sprint(rooms*messagesPerRoom), func(b *testing.B) {
			site := newChatSite(b, rooms)
			for _, way := range []struct{ name, column, fill string }{
				{"default", " DEFAULT 0", ""},
				{"repeatable", "", "-- repeatable\n" + fill + " WHERE NOT (NAME <=> CHAR_LENGTH(text))"},
				{"once", "", fill},
			} {
				b.Run(way.name, func(b *testing.B) {
					var longest time.Duration
					for b.Loop() {
						name := fmt.Sprint("c", len(site.schema))
						const table = "CREATE TABLE chat.messages ("
						site.diff(strings.Replace(site.schema, table, table+name+" INT NOT NULL"+way.column+",", 1),
							strings.ReplaceAll(way.fill, "NAME", name))
						longest = max(longest, site.longestEdit(func() { site.kalam("migrate") }))
					}
					b.ReportMetric(longest.Seconds(), "longest-s")
				})
			}
		})
	}
}

const messagesPerRoom = 1000

// chatSite is team chat in production, with default settings.
type chatSite struct {
	b           *testing.B
	server      *testkit.Server
	dir, schema string
}

func newChatSite(b *testing.B, rooms int) *chatSite {
	s := &chatSite{b: b, server: testkit.StartWithDefaultTimeouts(b), dir: b.TempDir()}
	schema, err := os.ReadFile("../../../examples/team-chat/schema.sql")
	s.check(err)
	s.diff(string(schema), "")
	s.kalam("migrate")
	testkit.Must(b, s.server.Root(), "CREATE USER 'ana'")
	for room := range rooms {
		values := make([]string, messagesPerRoom)
		for i := range values {
			values[i] = fmt.Sprintf("(%d, 'Message %[1]d of room %d is about as long as one that people write.')", i+1, room)
		}
		testkit.Must(b, s.server.Root(), fmt.Sprintf(`CREATE GROUP 'r%d'; ALTER GROUP 'r%[1]d' ADD MEMBER 'ana' ROLE admin;
			EXECUTE AS USER 'ana' IN GROUP 'r%[1]d' (INSERT INTO chat.messages (id, text) VALUES %s)`, room, strings.Join(values, ", ")))
	}
	return s
}

func (s *chatSite) check(err error) {
	if s.b.Helper(); err != nil {
		s.b.Fatal(err)
	}
}

func (s *chatSite) kalam(args ...string) {
	cmd := exec.CommandContext(s.b.Context(), testkit.Binary(s.b, "kalam"), args...)
	cmd.Dir, cmd.Env = s.dir, []string{"HOME=" + s.dir, "KALAM_URL=" + s.server.URL, "KALAM_PASSWORD=" + blackbox.RootPassword,
		"PATH=" + filepath.Dir(testkit.Binary(s.b, "kalamdb-server"))}
	if out, err := cmd.CombinedOutput(); err != nil {
		s.b.Fatalf("kalam %v: %v\n%s", args, err, out)
	}
}

func (s *chatSite) diff(schema, fill string) {
	s.schema = schema
	s.check(os.WriteFile(filepath.Join(s.dir, "schema.sql"), []byte(s.schema), 0o600))
	s.check(os.WriteFile(filepath.Join(s.dir, "fill.sql"), []byte(fill), 0o600))
	s.kalam("migrate", "diff", "next")
}

// longestEdit edits a message every 10 ms while during runs, and returns the longest time until one succeeded.
func (s *chatSite) longestEdit(during func()) (longest time.Duration) {
	c, err := client.New(client.Options{URL: s.server.URL, User: blackbox.RootUser, Password: blackbox.RootPassword, As: "ana"})
	s.check(err)
	defer c.Close()
	ctx, stop := context.WithCancel(s.b.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; retry.Sleep(ctx, 10*time.Millisecond) == nil; i++ {
			start, edit := time.Now(), client.Request{Group: fmt.Sprint("r", i%40), Params: []any{1 + i%messagesPerRoom},
				SQL: "UPDATE chat.messages SET text = CONCAT(text, '!'), edited = TRUE WHERE id = $1"}
			_, err := c.Do(s.b.Context(), edit)
			for err != nil && fault.CodeOf(err).Info().Retryable && ctx.Err() == nil {
				_, err = c.Do(s.b.Context(), edit)
			}
			if longest = max(longest, time.Since(start)); err != nil {
				s.b.Error(err)
				return
			}
		}
	})
	during()
	stop()
	wg.Wait()
	return longest
}
