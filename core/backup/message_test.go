package backup_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestBackup_saysWhatItIs(t *testing.T) {
	t.Parallel()
	plain := start(t, t.TempDir(), engine.Options{})
	_, message := plain.job("BACKUP DATABASE TO STORAGE safe")
	if !strings.Contains(message, "not encrypted") || strings.Contains(message, "is encrypted") ||
		strings.Contains(message, "continuous") {
		t.Errorf("a plain backup says %q", message)
	}
	s := start(t, t.TempDir(), engine.Options{Backups: backup.Options{Key: strings.Repeat("ab", 32)}})
	_, message = s.job("BACKUP DATABASE TO STORAGE safe CONTINUOUS")
	if !strings.Contains(message, "is encrypted") || !strings.Contains(message, "keeps shipping") {
		t.Errorf("an encrypted, continuous backup says %q", message)
	}
}

func TestBackups_In_countsAContinuousBackupOnce(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.job("BACKUP DATABASE TO STORAGE safe CONTINUOUS")
	s.run(root, "CREATE NAMESPACE chat")
	const first, reaches, backups = 2, 3, 4 // columns
	show := func() engine.Table { return s.run(root, "SHOW BACKUPS IN STORAGE safe") }
	testkit.Eventually(t, "a change is shipped", func() bool {
		row := show().Rows[0]
		return row[reaches].Text() != row[first].Text()
	})
	if got := show().Rows[0][backups].Text(); got != "1" {
		t.Errorf("one continuous backup counts as %s", got)
	}
	s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	if got := show().Rows[0][backups].Text(); got != "2" {
		t.Errorf("two backups count as %s", got)
	}
}

func TestBackup_warnsOfReadableCredentials(t *testing.T) {
	t.Parallel()
	f := enginetest.New(t, t.TempDir(), engine.Options{})
	f.Run(root, "CREATE NAMESPACE app; CREATE USER 'alice'")
	backUp := func(sql string, warns bool) (id string) {
		t.Helper()
		started := f.Run(root, sql)
		job := f.Rows(root, enginetest.WaitFor(started.Rows[0][1].Text()))
		for _, text := range []string{strings.Join(started.Warnings, " "), job} {
			if strings.Contains(text, "set backup.key") != warns {
				t.Errorf("%s reports %q; want a warning: %t", sql, text, warns)
			}
		}
		return started.Rows[0][0].Text()
	}
	backUp("BACKUP DATABASE TO STORAGE local", true)
	increment := backUp("BACKUP DATABASE TO STORAGE local INCREMENTAL", true)
	backUp("BACKUP DATABASE TO STORAGE local PATH 'log' CONTINUOUS", true)
	backUp("BACKUP NAMESPACE app TO STORAGE local", false)
	backUp("BACKUP USER 'alice' TO STORAGE local", false)
	const count = "SELECT value FROM system.stats WHERE name = 'backups_unencrypted'"
	f.Want(root, "3", count)

	f.Close()
	f.Opts.Backups.Key = testKey
	f.Open()
	backUp("BACKUP DATABASE TO STORAGE local PATH 'new'", false)
	f.Run(root, "DROP BACKUP '"+increment+"'")
	f.Want(root, "2", count)
}
