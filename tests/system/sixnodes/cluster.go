package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

const size = 6

// startNodes starts the nodes in dir, and waits until they have settled.
func startNodes(ctx context.Context, c blackbox.Cluster, dir string, args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	settings := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return !strings.HasPrefix(v, "KALAMDB_") || strings.HasPrefix(v, "KALAMDB_SERVER_PORT=") ||
			strings.HasPrefix(v, "KALAMDB_STORAGE_DATA_DIR=")
	})
	err = c.Start(ctx, func(id int) blackbox.Options {
		return blackbox.Options{
			Binary:  filepath.Join(filepath.Dir(self), "..", "kalamdb-server"),
			DataDir: filepath.Join(dir, fmt.Sprint("node", id)), Port: c[id-1].Port, Args: args,
			Env: slices.Concat(settings, c.Settings(id)),
		}
	})
	if err != nil {
		return err
	}
	root := blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)
	return c.Settle(ctx, timelimit.Patience, func(id int) *blackbox.Client {
		return &blackbox.Client{URL: c[id-1].URL, Authorization: root}
	})
}

// prepare returns the nodes, and saves their ports for a restart.
// It also writes root's password where a single server would.
func prepare(dir string) (c blackbox.Cluster, err error) {
	file := filepath.Join(dir, "nodes.json")
	if data, err := os.ReadFile(file); !errors.Is(err, fs.ErrNotExist) {
		err = errors.Join(err, json.Unmarshal(data, &c))
		return c, err
	}
	if c, err = blackbox.NewCluster(size, "127.0.0.1"); err != nil {
		return nil, err
	}
	data, err := json.Marshal(c)
	return c, errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(file, data, 0o600),
		os.WriteFile(filepath.Join(dir, "root_password"), []byte(blackbox.RootPassword), 0o600))
}
