package owner_test

import (
	"strings"
	"testing"
)

func TestRetain_noticeOfImportAndRestore(t *testing.T) {
	t.Parallel()
	f, importSQL := exportedNumbers(t)
	f.Run(root, "ALTER TABLE a.t ADD at TIMESTAMP; ALTER TABLE a.t SET (RETAIN = '1d', RETAIN_BY = 'at')")
	f.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	imported := f.RunJob(importSQL, "completed")
	f.Complete("BACKUP DATABASE TO STORAGE safe")
	for _, message := range []string{imported, f.RunJob("RESTORE USER 'bob' FROM STORAGE safe", "completed")} {
		if !strings.Contains(message, "deleted again unless the flow system.delete_old_rows is paused: a.t") {
			t.Error(message)
		}
	}
}
