package schema_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

func TestLike_warnsOfOmittedRules(t *testing.T) {
	f := openStrict(t)
	f.Run(enginetest.Root, `CREATE TABLE app.c (id INT PRIMARY KEY, CONSTRAINT k FOREIGN KEY (id) REFERENCES app.p (id))
		WITH (READERS = 'users'); REVOKE DELETE ON app.c FROM user; CREATE POLICY small ON app.c CHECK (id < 9)`)
	for sql, want := range map[string]string{
		"CREATE TABLE old.a LIKE old.p": "",
		"CREATE TABLE old.b LIKE app.c": "its GRANTs and REVOKEs, policy small, foreign key k, READERS;",
	} {
		wantWarning(t, sql, f.Run(enginetest.Root, sql).Warnings, want)
	}
}
