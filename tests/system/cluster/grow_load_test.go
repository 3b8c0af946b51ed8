package cluster_test

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// fileLoad writes rows, segments, uploads and exports, and remembers how to check each that was
// acknowledged.
type fileLoad struct {
	t     *testing.T
	roots []*blackbox.Client // by node number - 1
	ids   atomic.Int64

	mu     sync.Mutex
	writes []acknowledged
}

type (
	writeFunc    func(ctx context.Context, c *blackbox.Client, user string, id int64) (checkFunc, error)
	checkFunc    func(context.Context, *blackbox.Client) error
	acknowledged struct {
		user  string
		check checkFunc
	}
)

var (
	loadUsers  = []string{"user0", "user1", "user2", "user3", "user4", "user5", "user6"}
	loadWrites = []writeFunc{insertRow, putFile, attachFile, resumeFile}
)

func newFileLoad(t *testing.T, c *cluster.Cluster, storage string) *fileLoad {
	l, root := &fileLoad{t: t}, c.Root(1)
	for _, n := range c.Nodes {
		l.roots = append(l.roots,
			&blackbox.Client{URL: fmt.Sprint("http://127.0.0.1:", n.Port), Authorization: root.Authorization})
	}
	testkit.Must(t, root, "CREATE NAMESPACE app")
	testkit.Must(t, root, "CREATE TABLE app.t (id BIGINT PRIMARY KEY, v TEXT, f FILE) WITH (STORAGE = '"+storage+"')")
	for _, user := range loadUsers {
		testkit.Must(t, root, "CREATE USER '"+user+"' PASSWORD 'a-password-of-tests' ROLE user STORAGE '"+storage+"'")
	}
	return l
}

func (l *fileLoad) write(ctx context.Context, node int, user string, write writeFunc) error {
	check, err := write(ctx, l.roots[node-1].WithUser(user), user, l.ids.Add(1))
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.writes = append(l.writes, acknowledged{user, check})
	}
	return err
}

// round makes every kind of write through one node, and flushes the rows.
func (l *fileLoad) round(node int) {
	must := func(user string, write writeFunc) {
		eventually(l.t, "a write", func(ctx context.Context) error { return l.write(ctx, node, user, write) })
	}
	for _, user := range loadUsers {
		for _, write := range loadWrites {
			must(user, write)
		}
	}
	must(loadUsers[node], exportUser)
	eventually(l.t, "a flush", func(ctx context.Context) error {
		_, err := runJob(ctx, l.roots[node-1], "FLUSH TABLE app.t", 0)
		return err
	})
}

// start writes through all nodes in turn, whether they are up or not, until stop is called.
func (l *fileLoad) start() (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; retry.Sleep(ctx, 50*time.Millisecond) == nil; i++ {
			node, kind := 1+i%len(l.roots), i%(len(loadWrites)+1)
			attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
			// Failed writes promise nothing.
			if kind < len(loadWrites) {
				_ = l.write(attempt, node, loadUsers[i%len(loadUsers)], loadWrites[kind])
			} else {
				_, _ = l.roots[node-1].SQL(attempt, "FLUSH TABLE app.t")
			}
			cancel()
		}
	})
	return func() { cancel(); wg.Wait() }
}

// verify reads everything through each of the nodes. The load must have stopped.
func (l *fileLoad) verify(nodes ...int) {
	for _, node := range nodes {
		root := l.roots[node-1]
		for _, user := range loadUsers {
			eventually(l.t, "the shard has a leader", func(ctx context.Context) error {
				_, err := root.WithUser(user).SQL(ctx, "DELETE FROM app.t WHERE id = 0")
				return err
			})
		}
		for _, w := range l.writes {
			if err := w.check(l.t.Context(), root.WithUser(w.user)); err != nil {
				l.t.Fatalf("node %d, %s: %v", node, w.user, err)
			}
		}
		segments := testkit.Must(l.t, root, "SELECT 1 FROM system.manifest WHERE live_rows > 0").Rows
		if len(segments) < len(loadUsers) {
			l.t.Fatalf("only %d segments have rows", len(segments))
		}
		l.t.Logf("node %d: read back %d writes, with rows in %d segments", node, len(l.writes), len(segments))
	}
}

func loadText(id int64) string { return strings.Repeat(fmt.Sprint(id, " "), 200) }

// exchange sends a request with headers given as pairs, and fails unless the status is 2xx.
func exchange(ctx context.Context, c *blackbox.Client, method, path, body string, headers ...string) (
	[]byte, http.Header, error,
) {
	r, err := http.NewRequestWithContext(ctx, method, c.URL+path, strings.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	r.Header = c.Header()
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()
	got, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %d %.300s, %v", method, path, res.StatusCode, got, err)
	}
	return got, res.Header, err
}

func oneValue(ctx context.Context, c *blackbox.Client, sql string, param any) (string, error) {
	got, err := c.SQL(ctx, sql, param)
	if err != nil || len(got.Rows) != 1 {
		return "", errors.Join(err, fmt.Errorf("%s returned no row for %v", sql, param))
	}
	return got.Strings()[0][0], nil
}

// runJob runs a statement that returns a job's id in the given column, and waits for the job.
func runJob(ctx context.Context, c *blackbox.Client, sql string, column int) ([]string, error) {
	started, err := c.SQL(ctx, sql)
	if err != nil {
		return nil, err
	}
	row := started.Strings()[0]
	ended, err := c.SQL(ctx, "WAIT FOR JOB '"+row[column]+"'")
	if err == nil && !strings.Contains(fmt.Sprint(ended.Rows), "completed") {
		err = fmt.Errorf("%s ended as %v", sql, ended.Rows)
	}
	return row, err
}

func insertRow(ctx context.Context, c *blackbox.Client, _ string, id int64) (checkFunc, error) {
	_, err := c.SQL(ctx, "INSERT INTO app.t (id, v) VALUES ($1, $2)", id, loadText(id))
	return func(ctx context.Context, c *blackbox.Client) error {
		got, err := oneValue(ctx, c, "SELECT v FROM app.t WHERE id = $1", id)
		if err == nil && got != loadText(id) {
			err = fmt.Errorf("row %d is %.50q", id, got)
		}
		return err
	}, err
}

func checkFile(name any, id int64) checkFunc {
	return func(ctx context.Context, c *blackbox.Client) error {
		got, _, err := exchange(ctx, c, http.MethodGet, fmt.Sprint(wire.PathFiles, "app/", name), "")
		if err == nil && string(got) != loadText(id) {
			err = fmt.Errorf("file %v is %.50q", name, got)
		}
		return err
	}
}

func putFile(ctx context.Context, c *blackbox.Client, _ string, id int64) (checkFunc, error) {
	_, _, err := exchange(ctx, c, http.MethodPut, fmt.Sprint(wire.PathFiles, "app/", id), loadText(id))
	return checkFile(id, id), err
}

func attachFile(ctx context.Context, c *blackbox.Client, user string, id int64) (checkFunc, error) {
	name, password, _ := (&http.Request{Header: c.Header()}).BasicAuth()
	db, err := client.New(client.Options{URL: c.URL, User: name, Password: password, As: user})
	if err != nil {
		return nil, err
	}
	if !blackbox.Healthy(ctx, c.URL) { // the client would wait for it
		return nil, errors.Join(errors.New("the node is down"), db.Close())
	}
	_, err = db.Do(ctx, client.Request{SQL: "INSERT INTO app.t (id, f) VALUES ($1, FILE('f'))", Params: []any{id},
		Files: map[string]client.Attachment{"f": {Name: "f.txt", Content: []byte(loadText(id))}}})
	return func(ctx context.Context, c *blackbox.Client) error {
		name, err := oneValue(ctx, c, "SELECT path FROM app.t JOIN app.user_files u ON u.id = f WHERE t.id = $1", id)
		if err != nil {
			return err
		}
		return checkFile(name, id)(ctx, c)
	}, errors.Join(err, db.Close())
}

// resumeFile uploads a file with tus, in two parts.
func resumeFile(ctx context.Context, c *blackbox.Client, _ string, id int64) (checkFunc, error) {
	text := loadText(id)
	_, created, err := exchange(ctx, c, http.MethodPost, wire.PathUploads, "", "Tus-Resumable", "1.0.0",
		"Upload-Length", fmt.Sprint(len(text)),
		"Upload-Metadata", "path "+base64.StdEncoding.EncodeToString(fmt.Append(nil, "app/", id)))
	for at, half := 0, len(text)/2; err == nil && at < len(text); at += half {
		_, _, err = exchange(ctx, c, http.MethodPatch, wire.PathUploads+"/"+path.Base(created.Get("Location")),
			text[at:at+half], "Tus-Resumable", "1.0.0", "Upload-Offset", fmt.Sprint(at),
			"Content-Type", "application/offset+octet-stream")
	}
	return checkFile(id, id), err
}

func exportUser(ctx context.Context, c *blackbox.Client, _ string, _ int64) (checkFunc, error) {
	ids, err := runJob(ctx, c, "EXPORT USER DATA", 1)
	return func(ctx context.Context, c *blackbox.Client) error {
		archive, _, err := exchange(ctx, c, http.MethodGet, wire.PathExports+"/"+ids[0], "")
		if err == nil {
			_, err = zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
		}
		return err
	}, err
}
