// Package backend opens the store, the cluster's log and cloud storages, in the full or the lean
// build.
//
// What brings large libraries with it is opened in whole.go, in the place of which lean.go stands
// with the build tag kalamdb_lean.
package backend

import (
	"context"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/pebblekv"
)

// The storage engines.
const (
	Pebble = "pebble"
	Badger = "badger"
	Memory = "memory"
	Redis  = "redis"
)

// Options say which store is opened; see engine.Options.
type Options struct {
	Engine              string // one of the storage engines
	Shards              int
	CacheBytes, Reserve int64
	Redis               store.RedisOptions
	Logger              *slog.Logger
	Now                 func() time.Time
	// DiscardDamagedLog drops the writes from the damage in a write-ahead log onward.
	// Without it, Open fails with CORRUPTION.
	DiscardDamagedLog bool
}

// Store is an open store, with what watches the room for it.
type Store struct {
	*store.DB
	Disk *store.Disk // that it is on; nil for none
	Room Room
}

// Room says whether a store has room for more: on its disk, or in what stands for one.
type Room interface {
	Admit(adds bool) error
	Full() (why *fault.Error, since time.Time)
	Close() // lets go of the writes that wait for room
}

var _ Room = (*store.Disk)(nil)

// Open opens the store of a data directory, "" for one that is elsewhere.
func Open(dir string, o Options) (s Store, err error) {
	s.DB, err = store.Open(dir, store.Options{
		Engine: o.Engine, Shards: o.Shards, Remote: o.Engine == Redis,
		OpenEngine: func(dir string) (e store.Engine, err error) {
			e, s.Disk, s.Room, err = o.open(dir)
			return e, err
		},
		Failed: func(err error) {
			if s.Disk != nil { // Redis has its own alarm
				s.Disk.Health().Fail(err)
			}
		},
	})
	return s, err
}

// open opens the storage engine in its folder of the data directory.
func (o *Options) open(dir string) (store.Engine, *store.Disk, Room, error) {
	switch o.Engine {
	case Memory:
		e, err := memkv.Open(dir)
		return e, nil, (*store.Disk)(nil), err
	case Pebble:
		disk, err := store.OpenDisk(filepath.Dir(dir),
			store.DiskOptions{Reserve: o.Reserve, Logger: o.Logger, Now: o.Now})
		if err != nil {
			return nil, nil, nil, err
		}
		e, err := pebblekv.Opener(pebblekv.Options{
			CacheBytes: o.CacheBytes, Disk: disk, Log: o.Logger,
			DiscardDamagedLog: o.DiscardDamagedLog,
		})(dir)
		return e, disk, disk, err
	}
	return o.openLarge(dir)
}

// How often the room on the disk is looked at when nobody writes. The tables that badger writes
// in the background can't wait for room.
const (
	diskEvery       = time.Second
	diskEveryBadger = 50 * time.Millisecond
)

// Watch looks at the room on the disk until ctx ends. In a cluster it warns before the last
// room is gone: the Raft log goes on taking what other nodes send, and then waits for space.
func (o *Options) Watch(ctx context.Context, disk *store.Disk, inCluster bool) {
	every := diskEvery
	if o.Engine == Badger {
		every = diskEveryBadger
	}
	var stuck func()
	if inCluster {
		stuck = func() {
			o.Logger.Error("this node stops replicating when its Raft log runs out of disk space; " +
				"free some space, and it will catch up automatically")
		}
	}
	disk.Watch(ctx, every, stuck)
}
