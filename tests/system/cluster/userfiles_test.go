package cluster_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_UserFiles stores a file at one node and reads it at each, also once a node is dead.
func TestCluster_UserFiles(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 3)
	testkit.Must(t, c.Root(1), "CREATE NAMESPACE chat")
	content := bytes.Repeat([]byte("of all nodes "), 100_000)
	const path = wire.PathFiles + "chat/folder/a"
	if status, b := send(t, c.User(1, "alice"), http.MethodPut, path, content); status !=
		http.StatusCreated {
		t.Fatalf("PUT: %d %s", status, b)
	}
	read := func(node int) bool {
		status, b := send(t, c.User(node, "alice"), http.MethodGet, path, nil)
		return status == http.StatusOK && bytes.Equal(b, content)
	}
	for _, n := range c.Nodes {
		if !read(n.ID) {
			t.Errorf("node %d has another file", n.ID)
		}
	}
	testkit.Must(t, c.Root(1), "CREATE TABLE chat.notes (id INT PRIMARY KEY, photo FILE)")
	for _, n := range c.Nodes {
		for i := range 4 { // whose rows are at several nodes
			user := c.User(n.ID, fmt.Sprint("user", i))
			login := http.Request{Header: user.Header()}
			name, password, _ := login.BasicAuth()
			by, err := client.New(client.Options{URL: user.URL, User: name, Password: password, As: fmt.Sprint("user", i)})
			if err != nil {
				t.Fatal(err)
			}
			_, err = by.Do(t.Context(), client.Request{SQL: "INSERT INTO chat.notes VALUES ($1, FILE('photo'))",
				Params: []any{n.ID}, Files: map[string]client.Attachment{"photo": {Name: "a.png", Content: content}}})
			if closing := by.Close(); err != nil || closing != nil {
				t.Errorf("a row with a file of user%d at node %d: %v", i, n.ID, err)
			}
			testkit.WantRows(t, user, fmt.Sprint("SELECT name, size FROM chat.notes n JOIN chat.user_files f "+
				"ON f.id = photo WHERE n.id = ", n.ID), []string{"a.png", fmt.Sprint(len(content))})
		}
	}
	c.Node(1).Kill()
	for _, id := range []int{2, 3} {
		testkit.Eventually(t, "the file is read without node 1", func() bool { return read(id) })
	}
}

func send(t *testing.T, c *blackbox.Client, method, path string, body []byte) (int, []byte) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, c.URL+path, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header = c.Header()
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, b
}
