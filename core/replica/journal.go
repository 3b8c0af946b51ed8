package replica

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/store"
)

// checkJournals reports whether the shards' journals (their indexes of recently changed tables and
// owners) cover all writes to the store. It also loads l.run.
func (l *Local) checkJournals(v *store.View) (bool, error) {
	n, err := readRunMarkers(v, l.node)
	l.run = n.run
	return n.journalsComplete(), err
}

// runMarkers are the stored values that show whether the shards' change journals are complete; nil
// means a missing key. A standalone server that maintains journals copies ceiling (its bound on
// seqs) and run (the number of the last start in a cluster) into entered. Releases without journals
// change ceiling, and cluster nodes change run, without updating that copy.
type runMarkers struct{ ceiling, entered, run []byte }

func readRunMarkers(v *store.View, node store.Partition) (n runMarkers, err error) {
	into := map[string]*[]byte{keyCeiling: &n.ceiling, keyEntered: &n.entered, keyRun: &n.run}
	for key, to := range into {
		val, _, err := v.Get(node, []byte(key))
		if err != nil {
			return runMarkers{}, err
		}
		*to = bytes.Clone(val)
	}
	return n, nil
}

// journalsComplete reports whether the store's last writer was a standalone server
// that maintained the journals.
func (n runMarkers) journalsComplete() bool {
	return len(n.entered) > 0 && bytes.Equal(n.entered, slices.Concat(n.ceiling, n.run))
}

// JournalsToCluster lets a cluster continue the change journals of a standalone server that stopped
// cleanly, so that flows and topics, which read them, miss no change. A cluster node calls it at
// each start, before it records that start under keyRun.
func JournalsToCluster(db *store.DB, m *apply.Machine) error {
	return handJournals(db, m, false)
}

// JournalsFromCluster lets a node that has left its cluster continue the shards' change journals as
// a standalone server, so that their readers miss no change. It is idempotent.
func JournalsFromCluster(db *store.DB, m *apply.Machine) error { return handJournals(db, m, true) }

func handJournals(db *store.DB, m *apply.Machine, toAlone bool) error {
	node, err := db.CreatePartition(keyspace.Node)
	if err != nil {
		return err
	}
	ceiling, clean, err := readCeiling(db, node)
	if err != nil {
		return err
	}
	v := db.View()
	defer v.Release()
	n, err := readRunMarkers(v, node)
	if err != nil {
		return err
	}
	var b store.Batch
	switch {
	case toAlone && !n.journalsComplete():
		putCeiling(&b, node, max(ceiling, m.Last()), 1, n.run) // 1 records a clean stop
	case !toAlone && n.journalsComplete() && clean:
		b.Delete(node, []byte(keyEntered))
	default:
		return nil
	}
	if err := m.HandJournals(&b, v, toAlone); err != nil {
		return err
	}
	if err := db.Commit(&b, true); err != nil {
		return err
	}
	now := db.View()
	defer now.Release()
	return m.Reload(now)
}
