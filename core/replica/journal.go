package replica

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/store"
)

// Releases without journals raise the ceiling too, and clusters count their starts, but
// neither notes keyEntered. So that tells whether the journals lack something.

// entered reports whether all that was written to the store is in its journals.
func (l *Local) entered(v *store.View) (bool, error) {
	n, err := readNotes(v, l.node)
	l.run = n.run
	return n.whole(), err
}

// notes are the values of the three keys, nil where one is missing.
type notes struct{ ceiling, entered, run []byte }

func readNotes(v *store.View, node store.Partition) (n notes, err error) {
	into := map[string]*[]byte{keyCeiling: &n.ceiling, keyEntered: &n.entered, keyRun: &n.run}
	for key, to := range into {
		val, _, err := v.Get(node, []byte(key))
		if err != nil {
			return notes{}, err
		}
		*to = bytes.Clone(val)
	}
	return n, nil
}

// whole reports whether the last one to write was a server alone that kept up the journals.
func (n notes) whole() bool {
	return len(n.entered) > 0 && bytes.Equal(n.entered, slices.Concat(n.ceiling, n.run))
}

// JournalsToCluster has a cluster go on with the journals of a server alone that was stopped
// cleanly, so that flows and topics miss nothing. It is called at each start of a node, before
// that start is counted.
func JournalsToCluster(db *store.DB, m *apply.Machine) error {
	return handJournals(db, m, false)
}

// JournalsFromCluster is the way back, for a node that has left its cluster. It may be repeated.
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
	n, err := readNotes(v, node)
	if err != nil {
		return err
	}
	var b store.Batch
	switch {
	case toAlone && !n.whole():
		putCeiling(&b, node, max(ceiling, m.Last()), 1, n.run) // as if it had run alone, and stopped
	case !toAlone && n.whole() && clean:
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
