package engine

import (
	"context"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
)

// healthServices record why the engine can't continue.
type healthServices struct {
	failure      atomic.Pointer[error]
	notifyFailed []func(error) // Options.Failed and Cluster.Failed; either may be nil
}

// openHealth gives failures of the store and of the node one way to the host.
func (e *Engine) openHealth(context.Context) error {
	e.notifyFailed = append(e.notifyFailed, e.opts.Failed)
	if c := e.opts.Cluster; c != nil { // the engine's own copy
		e.notifyFailed, c.Failed = append(e.notifyFailed, c.Failed), e.fail
	}
	if e.disk != nil {
		e.loops = append(e.loops, func(ctx context.Context) {
			if err := e.disk.Health().Watch(ctx); err != nil {
				e.fail(err)
			}
		})
	}
	return nil
}

func (e *Engine) fail(err error) {
	if !e.failure.CompareAndSwap(nil, &err) {
		return
	}
	for _, notify := range e.notifyFailed {
		if notify != nil {
			notify(err)
		}
	}
}

// Health returns an error if the engine has failed, as Options.Failed describes, or while a write
// or sync of its disk has been waiting for more than 10 seconds. A full disk and an unreachable
// storage are only [Engine.Alarms]. Health does not block, and suits a program's health check.
func (e *Engine) Health() error {
	if a := e.diskAlarm(); a != nil {
		return fault.New(fault.StorageUnavailable, "%s", a.Message)
	}
	if err := e.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// diskAlarm returns the alarm of a failed store or a stalled disk, or nil.
func (e *Engine) diskAlarm() *storage.Alarm {
	var a *diskhealth.Alarm
	if e.disk != nil {
		a = e.disk.Health().Alarm()
	}
	if a == nil {
		return nil
	}
	return &storage.Alarm{Code: fault.Code(a.Code), Message: a.Message, Since: a.Since}
}
