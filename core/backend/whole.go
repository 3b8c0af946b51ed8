//go:build !kalamdb_lean

package backend

import (
	"context"
	"path/filepath"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/raft"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/badgerkv"
	"github.com/kalamdb/kalamdb-go/store/object/cloud"
	"github.com/kalamdb/kalamdb-go/store/rediskv"
)

// openLarge opens the storage engines beside pebble and memory.
func (o *Options) openLarge(dir string) (store.Engine, *store.Disk, Room, error) {
	switch o.Engine {
	case Redis:
		opts := o.Redis
		opts.Logger = o.Logger
		e, err := rediskv.Open(opts)
		if err != nil {
			return nil, nil, nil, err
		}
		return e, nil, e.Room(), nil
	case Badger:
		disk, err := store.OpenDisk(filepath.Dir(dir), store.DiskOptions{
			Reserve: o.Reserve, Logger: o.Logger, Now: o.Now, Low: badgerkv.Room,
		})
		if err != nil {
			return nil, nil, nil, err
		}
		e, err := badgerkv.Opener(badgerkv.Options{
			CacheBytes: o.CacheBytes, Disk: disk, Log: o.Logger,
			DiscardDamagedLog: o.DiscardDamagedLog,
		})(dir)
		return e, disk, disk, err
	}
	return nil, nil, nil, fault.New(fault.InvalidParameter,
		"unknown storage engine %q; use pebble, badger, redis or memory", o.Engine)
}

// OpenGroups opens the log of a node of a cluster.
func OpenGroups(ctx context.Context, db *store.DB, m *apply.Machine, ck *clock.Clock,
	o replica.GroupOptions,
) (member.Log, error) {
	log, err := raft.Open(ctx, db, m, ck, o)
	if err != nil {
		return nil, err // not a nil *raft.Log, which is no nil member.Log
	}
	return log, nil
}

// ForgetGroups removes from a store what the log of a cluster had there.
func ForgetGroups(db *store.DB, m *apply.Machine) error { return raft.Forget(db, m) }

// OpenCloud opens a bucket of a cloud.
var OpenCloud = cloud.Open
