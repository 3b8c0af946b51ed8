package engine_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

func issuersOf(p *issuertest.Provider) []auth.Issuer {
	return []auth.Issuer{{Name: "idp", Issuer: p.URL, Audience: []string{issuertest.Audience}}}
}

func TestIssuers_AccountsSurviveRestartAndRestore(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	opts := engine.Options{Issuers: issuersOf(p), Shards: 1}
	subs := []string{"auth0|123", "https://example.com/people/../ana", strings.Repeat("é", 126), strings.Repeat("x", 300)}
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + filepath.Join(t.TempDir(), "safe") + "')"
	each := func(f *enginetest.Fixture, do func(id engine.Identity, sub string)) {
		t.Helper()
		for _, sub := range subs {
			id, err := f.DB.Auth().Verify(t.Context(), p.Token(sub, nil))
			if err != nil {
				t.Fatal(err)
			}
			do(id, sub)
		}
	}
	check := func(f *enginetest.Fixture) {
		t.Helper()
		f.Want(root, "5", "SELECT COUNT(*) FROM system.users")
		each(f, func(id engine.Identity, sub string) { f.Want(id, sub, "SELECT sub FROM app.notes") })
	}

	await := func(f *enginetest.Fixture, sql string) {
		t.Helper()
		row := f.Run(root, sql).Rows[0]
		if job := f.Run(root, "WAIT FOR JOB '"+row[len(row)-1].Str()+"'").Rows[0]; job[2].Str() != "completed" {
			t.Fatalf("%s: %v", sql, job)
		}
	}

	f := enginetest.New(t, t.TempDir(), opts)
	f.Run(root, "CREATE NAMESPACE app")
	f.Run(root, "CREATE USER TABLE app.notes (id INT PRIMARY KEY, sub TEXT)")
	each(f, func(id engine.Identity, sub string) { f.Run(id, "INSERT INTO app.notes VALUES (1, $1)", sub) })
	f.RunJob("FLUSH TABLE app.notes", "completed")
	f.Close()
	f.Open()
	check(f)

	f.Run(root, storage)
	await(f, "BACKUP DATABASE TO STORAGE safe")
	restored := enginetest.New(t, t.TempDir(), opts)
	restored.Run(root, storage)
	await(restored, "RESTORE DATABASE FROM STORAGE safe")
	check(restored)
}

func TestIssuers_OpenRefusesAMistake(t *testing.T) {
	t.Parallel()
	_, err := enginetest.Open("", engine.Options{Storage: engine.Memory, Issuers: []auth.Issuer{{Name: "idp"}}})
	if !fault.Is(err, fault.InvalidParameter) {
		t.Errorf("err = %v", err)
	}
}
