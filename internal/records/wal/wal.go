// Package wal distinguishes damage in a write-ahead log from the torn end that a crash leaves. The
// storage libraries mostly treat both as the end of the log, and so drop acknowledged writes
// silently; see docs/adr/0059-lost-data-at-startup.md. The package starts no goroutines.
package wal

import (
	"errors"
	"fmt"
	"os"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// ErrDamaged is in the chain of every error that [Damaged] returns.
var ErrDamaged = errors.New("a write-ahead log is damaged")

// Damaged returns the CORRUPTION error for a log. where names the file or its folder.
func Damaged(where string) error {
	return fault.Wrap(fault.Corruption, ErrDamaged, "%v (%s), and starting would lose acknowledged "+
		"writes. Restore a backup, or in a cluster replace this node with CLUSTER REPLACE. To go on "+
		"without the writes from the damage onward, copy the data directory and run: kalamdb-server "+
		"recover --discard-damaged-log", ErrDamaged, where)
}

// Damage is the place at which a log stops being readable.
type Damage struct {
	File   string   // the log's path
	Offset int64    // the end of its last intact batch
	Later  []string // the paths of the logs that follow it
}

// Err returns the error that reports the damage.
func (d *Damage) Err() error { return Damaged(fmt.Sprintf("%s after byte %d", d.File, d.Offset)) }

// Discard removes everything from the damage onward, which leaves the state of an earlier moment.
// The damaged log comes last, so that the damage is found again after an interruption.
func (d *Damage) Discard() error {
	for _, name := range d.Later {
		if err := truncate(name, 0); err != nil {
			return err
		}
	}
	return truncate(d.File, d.Offset)
}

func truncate(name string, size int64) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600) // the damage may be a missing log
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Sync(), f.Close())
}
