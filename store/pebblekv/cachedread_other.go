//go:build !linux

package pebblekv

import "github.com/cockroachdb/pebble/v2/vfs"

func withCachedReads(fs vfs.FS) vfs.FS { return fs }
