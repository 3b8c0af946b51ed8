package store

import "context"

// Stretch is a range of keys in a partition.
type Stretch struct {
	Partition
	Range
}

// Rewrite purges data that was deleted from the given ranges, by having the engine
// rewrite the files that may still contain it. It waits for older views to be released,
// and returns the number of files rewritten. rewrites is false if the engine does not
// support this; its files may then still contain the data.
func (d *DB) Rewrite(ctx context.Context, list []Stretch) (files int, rewrites bool, err error) {
	v := d.View() // keeps the engine open
	defer func() { v.Release() }()
	if v == d.closed {
		return 0, false, errClosed
	}
	e, ok := d.engine.(Rewriter)
	if !ok {
		return 0, d.opts.Engine == Memory, nil
	}
	ranges := make([][2][]byte, len(list))
	for i, s := range list {
		ranges[i] = [2][]byte{s.physical(s.Lo), s.end()}
		if s.Hi != nil {
			ranges[i][1] = s.physical(s.Hi)
		}
	}
	files, err = e.Rewrite(ctx, ranges, func() error {
		now, err := d.renew()
		if err != nil {
			return err
		}
		defer now.Release()
		v.Release() // it is older
		v = now
		v.retain()
		return d.WaitOlder(ctx, now)
	})
	return files, true, err
}

// renew publishes the present state once more, and returns it with a reference for the caller.
func (d *DB) renew() (*View, error) {
	d.write.Lock()
	defer d.write.Unlock()
	if err := d.settle(); err != nil {
		return nil, err
	}
	snap, err := d.engine.Snapshot()
	if err != nil {
		return nil, d.fail(err)
	}
	v := d.newView(snap, true)
	v.retain()
	d.publish(v)
	return v, nil
}
