package coldtier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// checkFiles compares the storage with the manifest. After a sweep, each entry has rows that point
// to it and a file on every replica, and each file has an entry.
func (r *run) checkFiles(ctx context.Context) error {
	copies, want, err := r.countCopies()
	if err != nil {
		return err
	}
	coldRows := 0
	for _, table := range []string{userTable, sharedTable} {
		manifest, err := result(ctx, r.root, "SHOW MANIFEST FOR "+table)
		if err != nil {
			return err
		}
		states, live := column(manifest, "status"), column(manifest, "live_rows")
		for i, path := range column(manifest, "path") {
			n, err := strconv.Atoi(live[i])
			if err != nil || n == 0 || states[i] != "there" || len(copies[path]) < want {
				return fmt.Errorf("segment %s is %s with %s rows, and on the nodes %v, want %d copies",
					path, states[i], live[i], copies[path], want)
			}
			coldRows += n
			delete(copies, path)
		}
	}
	// In a cluster, only the leader deletes a file at once. The other replicas wait for an hour.
	if len(copies) > 0 && len(r.Members()) == 1 {
		return fmt.Errorf("%d files are not in the manifest; with their nodes: %.1000s", len(copies),
			fmt.Sprint(copies))
	}
	r.tally("cold rows checked", coldRows)
	return nil
}

// countCopies returns the nodes that have each file, and how many must have it.
func (r *run) countCopies() (copies map[string][]int, want int, err error) {
	copies = map[string][]int{}
	for _, n := range r.Members() {
		folder := os.DirFS(cmp.Or(r.archive, filepath.Join(n.DataDir, "cold")))
		err := fs.WalkDir(folder, ".", func(path string, d fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			if err == nil && !d.IsDir() && r.owns(path) {
				copies[path] = append(copies[path], n.ID)
			}
			return err
		})
		if err != nil {
			return nil, 0, err
		}
	}
	return copies, min(len(r.Members()), harness.Replicas), nil
}

// owns reports whether a file must be in the manifest. That includes drafts, unless they may be
// another workload's, or are in the archive, which deletes them when it is next used.
func (r *run) owns(path string) bool {
	return !strings.HasSuffix(path, ".json") &&
		(strings.HasPrefix(path, namespace+"/") || len(r.Workloads) == 1 && r.archive == "")
}
