package raft

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/vfs"
	"github.com/lni/dragonboat/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Erased data must also leave the files of the Raft log. dragonboat's Pebble recycles old
// write-ahead logs instead of deleting them, so old entries can stay on disk indefinitely. During
// Renew, we therefore delete such files. The only hook for that is the global variable vfs.Default.

// renewing counts the running calls of Renew. While above 0, old log files are deleted, not reused.
var renewing atomic.Int32

type renewedFiles struct{ vfs.FS }

func (f renewedFiles) ReuseForWrite(old, name string) (vfs.File, error) {
	if renewing.Load() == 0 {
		return f.FS.ReuseForWrite(old, name)
	}
	if err := f.Remove(old); err != nil {
		return nil, err
	}
	return f.Create(name)
}

// renewFiles wraps the file system of every dragonboat started afterwards, so that Renew can delete
// old write-ahead logs, their synced lengths are recorded, and failures are reported.
var renewFiles = sync.OnceFunc(func() {
	vfs.Default = monitoredFiles{renewedFiles{markedFiles{vfs.Default}}}
})

// Reached returns, for each shard on this node, an applied Raft index that is past
// all acknowledged writes, for use with Renew. It first appends a no-op to each
// log, because dragonboat retains the last entry of a truncated range.
func (r *Log) Reached(ctx context.Context) (map[ident.ShardID]uint64, error) {
	var held []ident.ShardID
	for _, g := range r.allGroups() {
		if !g.held.Load() {
			continue
		}
		held = append(held, g.shard)
		if err := r.proposeNoop(ctx, g); err != nil {
			return nil, err
		}
	}
	if err := r.Barrier(ctx, held...); err != nil {
		return nil, err
	}
	reached := make(map[ident.ShardID]uint64)
	for _, s := range held {
		reached[s] = r.group(s).applied.Load()
	}
	return reached, nil
}

// maxRenewRounds bounds how often Renew truncates the logs while it waits for the
// old write-ahead logs to disappear. Each truncation starts a new one.
const maxRenewRounds = 20

// Renew removes each shard's entries up to the index in upTo from this node's log,
// and from its files on disk. All nodes must have applied those entries; see
// Reached. It returns the number of entries removed.
func (r *Log) Renew(ctx context.Context, upTo map[ident.ShardID]uint64) (
	removed uint64, err error,
) {
	renewing.Add(1)
	defer renewing.Add(-1)
	var old []string
	for round := range maxRenewRounds {
		for _, g := range r.allGroups() {
			if index := upTo[g.shard]; index > 0 && g.held.Load() {
				n, err := r.cutTo(ctx, g, index)
				if err != nil {
					return removed, err
				}
				removed += n
			}
		}
		files, err := r.walFiles()
		if err != nil {
			return removed, err
		}
		if round == 0 { // files created from now on can't contain the removed entries
			old = files
		}
		isOld := func(name string) bool { return slices.Contains(old, name) }
		if round > 1 && !slices.ContainsFunc(files, isOld) {
			return removed, nil
		}
	}
	return removed, fault.New(fault.StorageUnavailable,
		"the Raft log files that must be rewritten are still in use; the rewrite will be retried")
}

func (r *Log) proposeNoop(ctx context.Context, g *group) error {
	out, err := replica.Propose(ctx, r, &command.Command{Shard: g.shard, Clock: r.clock.Now()})
	return cmp.Or(err, out.Err)
}

// cutAttempts bounds how often cutTo requests a snapshot. dragonboat refuses one
// while it still works on a request that has timed out or was cancelled.
const cutAttempts = 10

// cutTo truncates and compacts the replica's log up to index, and returns the number of
// entries removed. It first appends a no-op, since the snapshot must be at a later index.
func (r *Log) cutTo(ctx context.Context, g *group, index uint64) (removed uint64, err error) {
	if err := g.beginCut(ctx); err != nil {
		return 0, err
	}
	defer g.cutting.Store(false)
	first, _ := g.logRange()
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: time.Second}
	for attempt := 1; ; attempt++ {
		if err := errors.Join(r.proposeNoop(ctx, g), r.Barrier(ctx, g.shard)); err != nil {
			return 0, err
		}
		if err = r.tryCutTo(ctx, g, index); err == nil {
			break
		}
		temporary := dragonboat.IsTempError(err) || errors.Is(err, dragonboat.ErrRejected) ||
			errors.Is(err, context.DeadlineExceeded)
		if !temporary || attempt == cutAttempts || retry.Sleep(ctx, backoff.Delay(attempt)) != nil {
			return 0, fault.New(fault.StorageUnavailable, "truncate the log of shard %d: %v", g.shard, err)
		}
	}
	if index < first {
		return 0, nil
	}
	return index - first + 1, nil
}

func (r *Log) tryCutTo(ctx context.Context, g *group, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, r.opts.Timeout)
	defer cancel()
	isCut := func() bool {
		first, _ := g.logRange()
		return first > index
	}
	_, err := g.snapshot(ctx, dragonboat.SnapshotOption{
		OverrideCompactionOverhead: true, CompactionIndex: index,
	})
	if err != nil && (!errors.Is(err, dragonboat.ErrRejected) || !isCut()) {
		return err
	}
	for !isCut() { // dragonboat truncates shortly after the snapshot
		if retry.Sleep(ctx, 10*time.Millisecond) != nil {
			return ctx.Err()
		}
	}
	// dragonboat reports a truncation at once, but writes it to disk only before the replica's next
	// step. Force that step with a no-op, so that the compaction finds the truncation.
	if err := r.proposeNoop(ctx, g); err != nil {
		return err
	}
	return g.compact(ctx)
}

func (r *Log) walFiles() (names []string, err error) {
	err = filepath.WalkDir(r.opts.Dir, func(path string, _ fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && strings.HasSuffix(path, ".log") {
			names = append(names, path)
		}
		return err
	})
	if err != nil {
		err = fault.Wrap(fault.Internal, err, "list the files of the Raft log")
	}
	return names, err
}
