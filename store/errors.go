package store

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
)

// EngineFault converts a backend's error to a *fault.Error. The code is STORAGE_FULL if
// the disk is full, CORRUPTION if corrupt is true, and INTERNAL otherwise. what names
// the operation, such as "write a batch". If err is nil, EngineFault returns nil.
func EngineFault(err error, corrupt bool, what string) error {
	switch {
	case err == nil:
		return nil
	case diskhealth.IsFull(err):
		return fault.Wrap(fault.StorageFull, err, "%s: the disk is full; free space and restart", what)
	case corrupt:
		return fault.Wrap(fault.Corruption, err,
			"%s: stored data is damaged; restore it from a backup", what)
	}
	return fault.Wrap(fault.Internal, err, "%s: the storage engine failed", what)
}

var (
	errClosed   = fault.New(fault.ShuttingDown, "the store is closed; open it again")
	errReleased = fault.New(fault.Internal,
		"a view was used after it was released; call Retain to hold a reference")
)

// ErrorIterator returns an empty [Iterator] that reports err.
func ErrorIterator(err error) Iterator { return errorIterator{err} }

type errorIterator struct{ err error }

func (errorIterator) Next() bool     { return false }
func (errorIterator) Key() []byte    { return nil }
func (errorIterator) Value() []byte  { return nil }
func (e errorIterator) Err() error   { return e.err }
func (e errorIterator) Close() error { return e.err }
