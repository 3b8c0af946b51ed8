package store

import (
	"encoding/binary"
	"slices"
)

// watcher is a function that Watch has added.
type watcher struct {
	changed func(p PartitionID, kind OpKind, key, end []byte)
}

// Watch calls changed for each operation of the batches that are committed from now on, in order,
// after the batch is published and before its commit returns. end is the end of a range delete, or
// nil for that of the partition. changed must not block, and must copy what it keeps.
//
// A view taken after Watch returns has every batch that is not reported. It is for the engine;
// programs don't need it.
func (d *DB) Watch(changed func(p PartitionID, kind OpKind, key, end []byte)) (stop func()) {
	w := &watcher{changed}
	d.write.Lock()
	defer d.write.Unlock()
	_ = d.settle() // a store that has failed commits nothing more
	d.watchers = append(slices.Clip(d.watchers), w)
	return func() {
		d.write.Lock()
		defer d.write.Unlock()
		d.watchers = slices.DeleteFunc(slices.Clone(d.watchers),
			func(other *watcher) bool { return other == w })
	}
}

func report(watchers []*watcher, ops []Op) {
	for _, w := range watchers {
		for _, op := range ops {
			var end []byte
			if op.Kind == OpDeleteRange && string(op.Value[:prefixLen]) == string(op.Key[:prefixLen]) {
				end = op.Value[prefixLen:]
			}
			w.changed(PartitionID(binary.BigEndian.Uint32(op.Key)), op.Kind, op.Key[prefixLen:], end)
		}
	}
}
