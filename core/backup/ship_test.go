package backup_test

import (
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

var neverMerged = backup.Options{ShipInterval: time.Hour}

// openDir starts a server on a data directory, which may have data.
func openDir(t *testing.T, dir string) *server {
	t.Helper()
	db, err := enginetest.Open(dir, engine.Options{RootPassword: "root-password", Backups: neverMerged})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &server{db, t}
}

func (s *server) stop() {
	s.t.Helper()
	if err := s.Close(); err != nil {
		s.t.Fatal(err)
	}
}

func copyOf(t *testing.T, dir string) string {
	t.Helper()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return to
}

// A restart continues a chain, and a start on an older copy of the data directory does not.
func TestBackup_oneHistoryPerChain(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"INCREMENTAL", "CONTINUOUS"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			place, dir := t.TempDir(), t.TempDir()
			s := openDir(t, dir)
			backUp := func() {
				if kind == "INCREMENTAL" {
					s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
				}
				s.stop() // which ships
			}
			expectFull := func(want int) {
				t.Helper()
				if got := len(packs(t, place, "")) - len(packs(t, place, "-")); got != want {
					t.Errorf("%d full backups, want %d", got, want)
				}
			}
			s.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+place+"')")
			s.run(root, "CREATE NAMESPACE n")
			s.run(root, "CREATE TABLE n.t (id INT PRIMARY KEY)")
			s.job("BACKUP DATABASE TO STORAGE safe " + kind)
			s.insert(1)
			backUp()
			snapshot := copyOf(t, dir)

			s = openDir(t, dir)
			s.run(user("alice"), "DELETE FROM n.t")
			s.insert(2)
			backUp()
			expectFull(1)

			s = openDir(t, snapshot)
			s.insert(3)
			backUp()
			expectFull(2)
			other := start(t, place, engine.Options{})
			other.job("RESTORE DATABASE FROM STORAGE safe")
			other.expectIDs("n.t", "1, 3")
		})
	}
}

func TestShip_intoASwappedFolder(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := withTable(t, place, neverMerged)
	s.job("BACKUP DATABASE TO STORAGE safe CONTINUOUS")
	older := copyOf(t, place+"/backups")
	for i := range 3 {
		s.insert(i)
		s.ship()
	}
	if err := os.RemoveAll(place + "/backups"); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(older, place+"/backups"); err != nil {
		t.Fatal(err)
	}
	s.insert(3)
	s.ship()
	s.job("RESTORE NAMESPACE n AS back FROM STORAGE safe")
	s.expectIDs("back.t", "0, 1, 2, 3")
}

func TestShip_aFailingStorageHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	place, broken := t.TempDir(), t.TempDir()
	s := withTable(t, place, backup.Options{ShipInterval: 10 * time.Millisecond})
	s.run(root, "CREATE STORAGE broken TYPE filesystem WITH (uri = '"+broken+"')")
	s.job("BACKUP DATABASE TO STORAGE broken CONTINUOUS")
	s.job("BACKUP DATABASE TO STORAGE safe CONTINUOUS")
	s.ship()
	if err := os.Rename(broken+"/backups", broken+"/away"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(broken+"/backups", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	shipped := len(packs(t, place, ""))
	s.insert(1)
	const failing = "SELECT storage FROM system.backups WHERE error IS NOT NULL"
	testkit.Eventually(t, "one to ship and one to fail", func() bool {
		return len(packs(t, place, "")) > shipped && s.rows(root, failing) == "broken"
	})
	testkit.Eventually(t, "the delay to show", func() bool {
		return s.rows(root, "SELECT value > 0 FROM system.stats WHERE name = 'backup_shipping_delay_seconds'") == "true"
	})
	if err := os.Remove(broken + "/backups"); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(broken+"/away", broken+"/backups"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "it to recover", func() bool { return s.rows(root, failing) == "" })
	for _, storage := range []string{"safe", "broken"} {
		s.job("RESTORE NAMESPACE n AS from_" + storage + " FROM STORAGE " + storage)
		s.expectIDs("from_"+storage+".t", "1")
	}
}

// Changes outside of its scope cost a backup no upload, and it covers that time all the same.
func TestShip_onlyItsScope(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := withTable(t, place, neverMerged)
	s.run(root, "CREATE NAMESPACE other")
	s.run(root, "CREATE TABLE other.t (id INT PRIMARY KEY)")
	s.job("BACKUP NAMESPACE n TO STORAGE safe CONTINUOUS")
	s.insert(1)
	s.ship()
	before := len(packs(t, place, ""))
	s.run(user("alice"), "INSERT INTO other.t VALUES (1)")
	s.ship()
	if got := len(packs(t, place, "")); got != before {
		t.Errorf("%d files, there were %d", got, before)
	}
	at := moment()
	if _, message := s.job("RESTORE NAMESPACE n AS back FROM STORAGE safe UNTIL '" + at + "'"); !strings.Contains(message, at) {
		t.Errorf("the restore until %s: %s", at, message)
	}
	s.expectIDs("back.t", "1")
}

// The changes that were saved of a dropped table are of no use to a copy from before the drop.
func TestBackup_ignoresDropsOfAnotherHistory(t *testing.T) {
	t.Parallel()
	place, dir := t.TempDir(), t.TempDir()
	s := openDir(t, dir)
	s.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+place+"')")
	s.run(root, "CREATE NAMESPACE n")
	s.run(root, "CREATE TABLE n.t (id INT PRIMARY KEY)")
	s.run(root, "CREATE TABLE n.other (id INT PRIMARY KEY)")
	s.job("BACKUP DATABASE TO STORAGE safe")
	s.stop()
	snapshot := copyOf(t, dir)
	s = openDir(t, dir)
	s.insert(1)
	s.run(root, "DROP TABLE n.t")
	s.awaitCleanup()
	s.stop()

	s = openDir(t, snapshot)
	s.insert(2)
	s.run(root, "DROP TABLE n.other")
	s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	s.job("RESTORE NAMESPACE n AS back FROM STORAGE safe")
	s.expectIDs("back.t", "2")
}

func TestMerge_missesAShipment(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := withTable(t, place, backup.Options{ShipInterval: 10 * time.Millisecond, MergeInterval: 2 * time.Second})
	s.job("BACKUP DATABASE TO STORAGE safe CONTINUOUS")
	// Lose a shipment that is not the last. A merge may get to it first, so go on until one notices.
	rows := 0
	testkit.Eventually(t, "a new full backup", func() bool {
		rows++
		s.insert(rows)
		s.ship()
		if list := packs(t, place, "-log-"); len(list) == 3 {
			if err := os.Remove(list[0]); err != nil && !os.IsNotExist(err) {
				t.Fatal(err)
			}
		}
		return len(packs(t, place, ""))-len(packs(t, place, "-")) > 1
	})
	s.job("RESTORE NAMESPACE n AS back FROM STORAGE safe")
	s.expect(user("alice"), "SELECT COUNT(*) FROM back.t", strconv.Itoa(rows))
}

// A write that a shipment takes along can be later than the shipment's own time.
func TestShip_reachesAWriteDuringAShipment(t *testing.T) {
	t.Parallel()
	var lead atomic.Int64 // gives each write a millisecond of its own
	s := start(t, t.TempDir(), engine.Options{Backups: neverMerged, Now: func() time.Time {
		return time.Now().Add(time.Duration(lead.Add(int64(time.Millisecond))))
	}})
	s.run(root, "CREATE NAMESPACE n; CREATE TABLE n.t (id INT PRIMARY KEY)")
	s.job("BACKUP DATABASE TO STORAGE safe CONTINUOUS")
	for round := range 90 {
		s.insert(100 * round)
		shipped := make(chan error)
		go func() { shipped <- s.Backups().Ship(t.Context()) }()
		for i := range round % 3 {
			s.insert(100*round + i + 1)
		}
		if err := <-shipped; err != nil {
			t.Fatal(err)
		}
		s.ship()
		written := s.rows(user("alice"), "SELECT MAX(_updated) FROM n.t")
		s.expect(root, "SELECT reaches >= '"+written+"' FROM system.backups", "true")
	}
}

// A crash between recording a shipment and storing it leaves a record without its pack.
func TestShip_reachesNoFurtherThanItsPacksAfterACrash(t *testing.T) {
	t.Parallel()
	place, dir := t.TempDir(), t.TempDir()
	s := openDir(t, dir)
	s.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+place+"')")
	s.run(root, "CREATE NAMESPACE n")
	s.run(root, "CREATE TABLE n.t (id INT PRIMARY KEY)")
	s.job("BACKUP DATABASE TO STORAGE safe CONTINUOUS")
	const reaches = "SELECT CAST(reaches AS CHAR) FROM system.backups"
	stored := s.run(root, reaches).Rows[0][0].Str()
	s.insert(1)
	s.stop() // which ships
	s = openDir(t, dir)
	if got := s.run(root, reaches).Rows[0][0].Str(); got <= stored {
		t.Errorf("after a restart, the backup reaches %s, want more than %s", got, stored)
	}
	shipments := packs(t, place, "-")
	if len(shipments) != 1 {
		t.Fatalf("got the shipments %v, want one", shipments)
	}
	if err := os.Remove(shipments[0]); err != nil {
		t.Fatal(err)
	}
	id := s.rows(root, "SELECT id FROM system.backups")
	var record map[string]any
	seq, err := s.Backups().Get(catalog.KeptBackups, id, &record)
	if err != nil {
		t.Fatal(err)
	}
	record["arrived"] = record["at"] // as it was when the shipment began
	if err := s.Backups().Put(t.Context(), catalog.KeptBackups, id, record, seq); err != nil {
		t.Fatal(err)
	}
	s.expect(root, reaches, stored)
}
