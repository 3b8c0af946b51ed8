package olddata_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const release02 = folder + "/45871678"

// The data directory of release 0.2 holds a backup and an export of its final state.
func TestDirectory_backupAndExportRestore(t *testing.T) {
	t.Parallel()
	first, later := recorded(t, release02, "pebble")
	wantAlice, _, _ := strings.Cut(first, "-- carol\n")
	wantGroup, _, _ := strings.Cut(later, "-- rules")
	archive := filepath.Join(release02, "pebble.tgz")
	cold := filepath.Join(unpacked(t, archive), "data", "cold")
	s := start(t, t.TempDir())
	s.addStorage(cold)
	checkAlice := func() {
		t.Helper()
		compare(t, s.userAnswers("alice"), wantAlice)
		compare(t, s.get("/v1/files/team/notes.txt", alice, ""), "notes of alice\n")
	}
	emptyAlice := func() {
		t.Helper()
		for _, table := range []string{"chat.messages", "chat.every_type", "team.user_files"} {
			testkit.Must(t, s.root.WithUser("alice"), "DELETE FROM "+table+" WHERE TRUE")
		}
	}

	s.complete("RESTORE DATABASE FROM STORAGE safe")
	const streamRow = `{"room":7,"who":"alice"}` + "\n" // backups leave out STREAM tables' rows
	compare(t, s.answers(), strings.Replace(first, streamRow, "", 1))
	compare(t, s.groupAnswers(), wantGroup)

	s.complete("RESTORE NAMESPACE chat AS again FROM STORAGE safe")
	for _, q := range questions {
		compare(t, s.ask(strings.Replace(q, "chat.", "again.", 1), "--as", "carol"), s.ask(q, "--as", "carol"))
	}

	emptyAlice()
	s.complete("RESTORE USER 'alice' FROM STORAGE safe")
	checkAlice()

	emptyAlice()
	exports, err := filepath.Glob(filepath.Join(cold, "exports", "*"))
	if err != nil || len(exports) != 1 {
		t.Fatalf("exports %v, %v", exports, err)
	}
	export, err := os.ReadFile(exports[0])
	if err != nil {
		t.Fatal(err)
	}
	s.request(http.MethodPut, "/v1/files/team/export.zip", alice, "", export)
	s.complete("IMPORT USER DATA FROM FILE('team/export.zip')", "--as", "alice")
	checkAlice()
}

// backupAnswers is the contents of backups/*.json; see the README of testdata/releases.
type backupAnswers struct {
	Key     string   `json:"key"`
	Queries []string `json:"queries"`
	Moments []struct {
		Name    string            `json:"name"`
		From    string            `json:"from"`    // the clauses PATH and UNTIL
		Answers map[string]string `json:"answers"` // by user
		Notes   string            `json:"notes"`   // alice's file notes.txt
	} `json:"moments"`
}

func TestBackups_restoreEveryRecordedMoment(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"plain", "encrypted"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			base := filepath.Join(release02, "backups", name)
			text, err := os.ReadFile(base + ".json")
			if err != nil {
				t.Fatal(err)
			}
			var want backupAnswers
			if err := json.Unmarshal(text, &want); err != nil || len(want.Moments) == 0 {
				t.Fatalf("%d moments, %v", len(want.Moments), err)
			}
			s := start(t, t.TempDir(), "KALAMDB_BACKUP_KEY="+want.Key)
			s.addStorage(filepath.Join(unpacked(t, base+".tgz"), "safe"))
			for i, m := range want.Moments {
				t.Log(m.Name)
				from := " FROM STORAGE safe " + m.From
				check := func(user string) {
					t.Helper()
					compare(t, s.ask(strings.Join(want.Queries, ";"), "--as", user), m.Answers[user])
					compare(t, s.get("/v1/files/app/notes.txt", alice, ""), m.Notes)
				}
				if !strings.Contains(from, "UNTIL") {
					s.complete("RESTORE DATABASE" + from + " VERIFY ONLY")
				}
				if i == 0 {
					s.complete("RESTORE DATABASE" + from)
				} else {
					testkit.Must(t, s.root, "DROP NAMESPACE app CASCADE")
					s.complete("RESTORE NAMESPACE app" + from)
				}
				check("alice")
				check("bob")
				testkit.Must(t, s.root.WithUser("bob"), "DELETE FROM app.messages WHERE TRUE")
				s.complete("RESTORE USER 'bob'" + from)
				check("bob")
			}
		})
	}
}
