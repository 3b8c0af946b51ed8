package owner_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

// exportedNumbers returns a database, and the statement that imports an export of its table a.t.
func exportedNumbers(t *testing.T) (f *enginetest.Fixture, importSQL string) {
	f = enginetest.New(t, t.TempDir(), engine.Options{})
	f.Run(enginetest.Root, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY, v DECIMAL(5, 2))")
	f.Run(enginetest.Alice, "INSERT INTO a.t VALUES (1, 1.25), (300, 2)")
	ids := f.Run(enginetest.Root, "EXPORT USER DATA FOR 'alice'").Rows[0]
	f.Run(enginetest.Root, "WAIT FOR JOB '"+ids[1].Str()+"'; TRUNCATE TABLE a.t")
	return f, "IMPORT USER DATA FROM '" + ids[0].Str() + "' AS 'bob'"
}

func TestImport_intoNarrowerColumns(t *testing.T) {
	t.Parallel()
	f, importSQL := exportedNumbers(t)
	f.Run(enginetest.Root, "ALTER TABLE a.t MODIFY id TINYINT")
	f.RunJob(importSQL, "failed")
	f.Want(enginetest.Bob, "", "SELECT * FROM a.t")
	f.Run(enginetest.Root, "ALTER TABLE a.t MODIFY id SMALLINT, MODIFY v DECIMAL(5, 1)")
	for range 2 {
		if message := f.RunJob(importSQL, "completed"); !strings.Contains(message, "1 values were rounded") {
			t.Error(message)
		}
	}
	f.Want(enginetest.Bob, "1 1.3\n300 2.0", "SELECT * FROM a.t")
}

func TestImport_warnsInATransaction(t *testing.T) {
	t.Parallel()
	f, importSQL := exportedNumbers(t)
	for sql, want := range map[string]int{importSQL: 0, "BEGIN; " + importSQL + "; ROLLBACK": 1} {
		var warnings []string
		err := f.DB.Execute(t.Context(), enginetest.Root, engine.Request{SQL: sql}, func(r *engine.Result) error {
			warnings = append(warnings, r.Warnings...)
			return nil
		})
		if err != nil || strings.Count(strings.Join(warnings, ""), "ROLLBACK does not undo") != want {
			t.Errorf("%s: %v, warnings %q", sql, err, warnings)
		}
	}
}
