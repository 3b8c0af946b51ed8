package backup_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// unpacked returns the decompressed frames of all backups in a folder.
func unpacked(t *testing.T, place string) string {
	t.Helper()
	zip, _ := zstd.NewReader(nil)
	defer zip.Close()
	var text []byte
	for _, name := range packs(t, place, "") {
		pack, err := os.ReadFile(name)
		for i := 0; i < len(pack) && err == nil; i++ {
			if bytes.HasPrefix(pack[i:], []byte("\x28\xb5\x2f\xfd")) { // a frame, after its length
				text, err = zip.DecodeAll(pack[i:][:binary.BigEndian.Uint32(pack[i-4:])], text)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return string(text)
}

func (s *server) putDocument(k *catalog.Kept, name string, doc map[string]any) {
	s.t.Helper()
	if err := s.Owners().Put(s.t.Context(), k, name, doc, 0); err != nil {
		s.t.Fatal(err)
	}
}

func TestBackup_hasOnlyItsScope(t *testing.T) {
	t.Parallel()
	for scope, c := range map[string]struct{ has, lacks string }{
		"NAMESPACE mine": {"mine_table1 mine_proc2 mine_hook1 mine_topic2 mine_reader1 mine_reader2 mine_run2", "theirs c2VjcmV0"},
		"USER 'alice'":   {"mine_table1 theirs_table2", "room1 room2"},
		"DATABASE":       {"theirs_reader1 theirs_hook2 room1 archive", "c2VjcmV0"},
	} {
		place := t.TempDir()
		s := start(t, place, engine.Options{})
		s.run(root, "CREATE NAMESPACE mine; CREATE NAMESPACE theirs; CREATE USER 'alice' WITH PASSWORD 'alice-password'")
		s.putDocument(catalog.KeptStorages, "archive", map[string]any{"id": "archive", "sealed": "c2VjcmV0"})
		for round, kind := range []string{"", " INCREMENTAL"} {
			s.run(root, fmt.Sprintf("CREATE GROUP 'room%d'", round+1))
			for i, ns := range []string{"mine", "theirs"} {
				fill, id := strings.NewReplacer("$", ns, "#", fmt.Sprint(round+1)).Replace, 2*round+i+1
				s.run(root, fill("CREATE TABLE $.$_table# (id INT PRIMARY KEY); CREATE PROCEDURE $.$_proc#(b JSON) DO (SELECT 1); "+
					"CREATE WEBHOOK $_hook# VERIFY github SECRET 's' CALL $.$_proc#"))
				s.putDocument(catalog.KeptTopics, fill("$.$_topic#"), map[string]any{"id": id, "name": fill("$.$_topic#")})
				s.putDocument(catalog.KeptTopicGroups, fmt.Sprintf("%010d/000/%s", id, fill("$_reader#")), map[string]any{})
				run := fmt.Sprint(id, "-0-1")
				s.putDocument(catalog.KeptOpenRuns, run, map[string]any{"name": fill("$.$_run#")})
				seq, err := s.Owners().Get(catalog.KeptOpenRuns, run, new(any))
				if err := errors.Join(err, s.Owners().Tables.Write(t.Context(), catalog.KeptOpenRuns.Delete(run, seq))); err != nil {
					t.Fatal(err)
				}
			}
			s.job("BACKUP " + scope + " TO STORAGE safe" + kind)
		}
		text := unpacked(t, place)
		for _, word := range strings.Fields(c.has + " " + c.lacks) {
			if got := strings.Contains(text, word); got != strings.Contains(c.has, word) {
				t.Errorf("BACKUP %s has %s: %v", scope, word, got)
			}
		}
	}
}

func TestBackup_webhookLeavesTheNamespace(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	const hook = "CREATE NAMESPACE $; CREATE PROCEDURE $.p(b JSON) DO (SELECT 1); " +
		"CREATE OR REPLACE WEBHOOK w VERIFY github SECRET 's' CALL $.p"
	s.run(root, strings.ReplaceAll(hook, "$", "mine"))
	s.job("BACKUP NAMESPACE mine TO STORAGE safe")
	s.run(root, strings.ReplaceAll(hook, "$", "theirs"))
	s.run(root, "DROP NAMESPACE theirs CASCADE")
	s.job("BACKUP NAMESPACE mine TO STORAGE safe INCREMENTAL")
	_, message := start(t, place, engine.Options{}).job("RESTORE NAMESPACE mine FROM STORAGE safe")
	if strings.Contains(message, "webhooks") || strings.Contains(unpacked(t, place), "theirs") {
		t.Errorf("the backup has the webhook: %s", message)
	}
}

// It is not parallel, because it changes a descriptor.
func TestRestore_newKindNeedsItsRelease(t *testing.T) {
	kind := storedstate.InTable(catalog.KeptProcedures.Table().ID)[0]
	defer func(old storedstate.Kind) { kind.Since = old.Since }(*kind)
	kind.Since = upgrade.Release06 + 1
	s := start(t, t.TempDir(), engine.Options{})
	s.run(root, "CREATE NAMESPACE n; CREATE PROCEDURE n.p() DO (SELECT 1)")
	s.job("BACKUP NAMESPACE n TO STORAGE safe")
	if got := s.failure("RESTORE NAMESPACE n AS back FROM STORAGE safe"); !strings.Contains(got, "CLUSTER UPGRADE") {
		t.Error(got)
	}
}

func TestBackup_warnsOfUndeclaredState(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.putDocument(catalog.KeptCursors, "bookmark/1", map[string]any{})
	db := s.Owners().DB
	part, err := db.CreatePartition("sys.bookmarks")
	if err != nil {
		t.Fatal(err)
	}
	batch := new(store.Batch)
	batch.Put(part, row.Key("", []byte("a")), nil)
	if err := db.Commit(batch, true); err != nil {
		t.Fatal(err)
	}
	started := s.run(root, "BACKUP DATABASE TO STORAGE safe").Rows[0]
	s.run(root, "WAIT FOR JOB '"+started[len(started)-1].Str()+"'")
	s.expect(root, "SELECT status FROM system.jobs WHERE message LIKE '%unknown kind%sys.bookmarks, sys.flow_cursors%'", "completed")
}

func TestRestore_copyKeepsALaterKeyToASharedTable(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.run(root, "CREATE NAMESPACE mine; CREATE NAMESPACE theirs; CREATE SHARED TABLE theirs.p (id INT PRIMARY KEY, hidden TEXT)")
	s.job("BACKUP NAMESPACE mine TO STORAGE safe")
	s.run(root, "CREATE TABLE mine.c (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES theirs.p (id))")
	s.job("BACKUP NAMESPACE mine TO STORAGE safe INCREMENTAL")
	_, message := start(t, place, engine.Options{}).job("RESTORE NAMESPACE mine AS copy FROM STORAGE safe")
	if strings.Contains(message, "left out") || strings.Contains(unpacked(t, place), "hidden") {
		t.Errorf("the key is lost, or the backup has the parent's columns: %s", message)
	}
}

func TestRestore_copiedViewsAndPoliciesKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.run(root, `CREATE NAMESPACE a; CREATE NAMESPACE o; CREATE TABLE a.t (id INT PRIMARY KEY); CREATE TABLE o.t (id INT PRIMARY KEY)`)
	alice := engine.Identity{Caller: "alice", Role: "user"}
	s.run(alice, "INSERT INTO a.t VALUES (1), (2); INSERT INTO o.t VALUES (9)")
	counts := []string{
		"WITH t AS (SELECT 1 id) SELECT COUNT(*) n FROM t x, a.t y",
		"SELECT COUNT(TRIM(LEADING '0' FROM a.id)) n FROM a.t a",
		"SELECT COUNT(*) n FROM a.t WHERE NOT EXISTS (SELECT 1 FROM o.t WHERE o.t.id = a.t.id)",
		"SELECT COUNT(*) n FROM (SELECT a.t.* FROM a.t) x",
	}
	for i, q := range counts {
		s.run(root, fmt.Sprintf(`CREATE VIEW a.v%d AS %s; CREATE TABLE a.g%[1]d (id INT PRIMARY KEY);
			CREATE POLICY p ON a.g%[1]d CHECK (NEW.id = (%[2]s))`, i, q))
	}
	s.job("BACKUP NAMESPACE a TO STORAGE safe")
	s.job("RESTORE NAMESPACE a AS b FROM STORAGE safe")
	s.run(alice, "INSERT INTO b.t VALUES (3)")
	for i := range counts {
		for ns, want := range map[string]string{"a": "2", "b": "3"} {
			s.expect(alice, fmt.Sprintf("SELECT * FROM %s.v%d", ns, i), want)
			s.run(alice, fmt.Sprintf("INSERT INTO %s.g%d VALUES (%s)", ns, i, want))
		}
	}
	if _, message := start(t, place, engine.Options{}).job("RESTORE NAMESPACE a FROM STORAGE safe"); !strings.Contains(message, "a.v2 (o)") {
		t.Errorf("no warning of the missing namespace: %s", message)
	}
}

func TestRestore_databaseWithOnlyAccounts(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.run(root, "CREATE USER 'ana' WITH PASSWORD 'ana-password'")
	s.job("BACKUP DATABASE TO STORAGE safe")
	other := start(t, place, engine.Options{})
	other.job("RESTORE DATABASE FROM STORAGE safe")
	other.expect(root, "SELECT id FROM system.users WHERE role = 'user'", "ana")
}
