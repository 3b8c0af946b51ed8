package dev

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/migrate"
)

const (
	pollInterval = 40 * time.Millisecond
	// emptyGrace is how long a file must stay empty or missing before that counts as a save. Many
	// editors truncate or rename a file before they write it.
	emptyGrace = time.Second
)

// fileVersion identifies one save of a file. It is zero for a missing file.
type fileVersion struct{ modified, size int64 }

// versions holds the versions of the files that kalam dev reads.
type versions struct{ schema, fill, seed, config, env fileVersion }

// readVersions looks the files up by name, so it also notices one that was replaced.
func readVersions(project string) versions {
	version := func(name string) fileVersion {
		info, err := os.Stat(filepath.Join(project, name))
		if err != nil {
			return fileVersion{} // reading the file reports the cause
		}
		return fileVersion{info.ModTime().UnixNano(), info.Size()}
	}
	return versions{version(schemaFile), version(migrate.FillFile), version(seedFile),
		version(configFile), version(".env")}
}

func (v versions) emptiedSince(old versions) bool {
	emptied := func(now, old fileVersion) bool { return now != old && now.size == 0 }
	return emptied(v.schema, old.schema) || emptied(v.fill, old.fill) ||
		emptied(v.seed, old.seed) || emptied(v.config, old.config) || emptied(v.env, old.env)
}

// watch sends the files' versions each time that they have changed and come to rest.
func watch(ctx context.Context, project string, sent versions, saves chan<- versions) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for last, since := sent, time.Now(); ; {
		var ready chan<- versions
		if now := readVersions(project); now != last {
			last, since = now, time.Now()
		} else if now != sent && (!now.emptiedSince(sent) || time.Since(since) >= emptyGrace) {
			ready = saves
		}
		select {
		case <-ctx.Done():
			return
		case ready <- last:
			sent = last
		case <-ticker.C:
		}
	}
}
