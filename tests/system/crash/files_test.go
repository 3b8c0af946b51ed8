package crash_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

var fileOperations = flag.Int("file-operations", 600, "how many operations TestFiles does")

// Sizes of TestFiles.
const (
	fileUsers = 8 // each with paths of their own
	filePaths = 12
	fileLife  = 150 // operations between two kills
)

// contentOf returns one of a few contents, so that users store the same again.
func contentOf(n int) []byte { return bytes.Repeat([]byte{byte('a' + n)}, 1+n*n*5000) }

// fileUser stores, replaces and deletes files, and knows what they may hold: -1 is no file.
type fileUser struct {
	client *blackbox.Client
	rand   *rand.Rand
	may    [filePaths][]int
}

// act does one operation, and reports whether the server is there. An answer that did not come
// leaves two possibilities.
func (u *fileUser) act(t *testing.T) bool {
	p, content := u.rand.IntN(filePaths), u.rand.IntN(8)-2
	method, body := http.MethodPut, []byte(nil)
	if content < 0 {
		content, method = -1, http.MethodDelete
	} else {
		body = contentOf(content)
	}
	status, answer, err := u.send(t.Context(), method, p, body)
	switch {
	case err != nil || status >= http.StatusInternalServerError:
		u.may[p] = append(u.may[p], content)
	case status < http.StatusBadRequest, method == http.MethodDelete && status == http.StatusNotFound:
		u.may[p] = []int{content}
	default:
		t.Errorf("%s of file %d: %d %s", method, p, status, answer)
	}
	return err == nil
}

func (u *fileUser) send(ctx context.Context, method string, p int, body []byte) (
	int, []byte, error,
) {
	r, err := http.NewRequestWithContext(ctx, method,
		fmt.Sprintf("%s%schat/f%d", u.client.URL, wire.PathFiles, p), bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	r.Header = u.client.Header()
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return res.StatusCode, b, err
}

// check reads each file: it has one of the contents that it may have, whole.
func (u *fileUser) check(t *testing.T) {
	t.Helper()
	for p, may := range u.may {
		status, b, err := u.send(t.Context(), http.MethodGet, p, nil)
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for _, c := range may {
			is := c < 0 && status == http.StatusNotFound ||
				c >= 0 && status == http.StatusOK && bytes.Equal(b, contentOf(c))
			if is && !found {
				found, u.may[p] = true, []int{c}
			}
		}
		if !found {
			t.Errorf("file %d of %s may hold %v, and the answer is %d with %d bytes", p, u.client.As, may,
				status, len(b))
		}
	}
}

// TestFiles kills a server again and again while users store and delete files. No file is lost or
// has another content, and in the end the storage has the contents of files and nothing else.
func TestFiles(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	dir := filepath.Join(t.TempDir(), "data")
	s, err := blackbox.Start(t.Context(), blackbox.Options{
		Binary: testkit.Binary(t, "kalamdb-server-failpoint"), DataDir: dir,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	r := http.Request{Header: http.Header{}}
	r.SetBasicAuth(blackbox.RootUser, blackbox.RootPassword)
	root := &blackbox.Client{URL: s.URL, Authorization: r.Header.Get("Authorization")}
	testkit.Must(t, root, "CREATE NAMESPACE chat")
	var users []*fileUser
	for i := range fileUsers {
		u := &fileUser{client: root.WithUser(fmt.Sprintf("u%d", i)),
			rand: rand.New(rand.NewPCG(seed, uint64(i)))}
		for p := range u.may {
			u.may[p] = []int{-1}
		}
		users = append(users, u)
	}
	for done := 0; done < *fileOperations; done += fileLife {
		var acts atomic.Int64
		var wg sync.WaitGroup
		for _, u := range users {
			wg.Go(func() {
				for acts.Add(1) <= fileLife && u.act(t) {
				}
			})
		}
		testkit.Eventually(t, "some operations are done", func() bool {
			return acts.Load() > fileLife*3/4
		})
		s.Kill()
		wg.Wait()
		if err := s.Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, u := range users {
			u.check(t)
		}
	}
	// What is left of uploads is swept after minutes, and what readers may still read.
	for _, ahead := range []string{"1h", "2h", "3h"} {
		s.SetEnv("FAILPOINT_CLOCK="+ahead, "KALAMDB_RETENTION_CLOCK_HOLD=0")
		s.Kill()
		if err := s.Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "files were swept", func() bool {
			r := testkit.Must(t, root, "SELECT last_run, last_error FROM system.schedules "+
				"WHERE name = 'sweep files' AND last_run IS NOT NULL")
			return len(r.Rows) == 1
		})
	}
	if has, want := contentsIn(t, dir), contentsOf(t, users); has != want {
		t.Errorf("the storage has %d contents, and files have %d", has, want)
	}
	for _, u := range users {
		u.check(t)
	}
}

// contentsOf counts the contents that the rows of users name.
func contentsOf(t *testing.T, users []*fileUser) (n int) {
	t.Helper()
	for _, u := range users {
		r := testkit.Must(t, u.client, "SELECT COUNT(DISTINCT sha256) FROM chat.user_files")
		var count int
		if err := json.Unmarshal([]byte(r.Strings()[0][0]), &count); err != nil {
			t.Fatal(err)
		}
		n += count
	}
	return n
}

// contentsIn counts the contents in the storage of a data directory.
func contentsIn(t *testing.T, dir string) (n int) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(dir), "cold", func(p string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(p, ".file") {
			n++
		}
		if errors.Is(err, fs.ErrNotExist) {
			err = nil // it went while we looked
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}
