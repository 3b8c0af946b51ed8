package oracle_test

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/sql/oracle"
)

// TestIllTypedWrites_AgreeWithMySQL_packages compares which writes are refused, and the rows afterwards.
func TestIllTypedWrites_AgreeWithMySQL_packages(t *testing.T) {
	server := startReference(t, false)
	if server == nil {
		t.Skip("MySQL is not installed; set KALAM_MYSQLD to the path of MySQL 8.4's mysqld")
	}
	ctx := t.Context()
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	ref, err := server.open(ctx, 0)
	must(err)
	defer func() { must(ref.close(ctx)) }()
	own, err := openKalam("")
	must(err)
	defer func() { must(own.close()) }()
	must(own.define(ctx, plain, "CREATE NAMESPACE "+string(plain)+"; "+oracle.MixedTable), ref.exec(ctx, oracle.MixedTable).err)

	random, writes := rand.New(rand.NewPCG(testkit.Seed(t), 0)), max(5000, *statementsFlag/10)
	var refusals, differences int
	for range writes {
		fill, write := oracle.IllTypedWrite(random)
		for _, statement := range []string{"DELETE FROM mixed", fill} {
			must(own.exec(ctx, plain, statement).err, ref.exec(ctx, statement).err)
		}
		got, want := own.exec(ctx, plain, write), ref.exec(ctx, write)
		gotRows, wantRows := own.exec(ctx, plain, "SELECT * FROM mixed"), ref.query(ctx, "SELECT * FROM mixed")
		wantCode := fault.Code("")
		if want.err != nil {
			wantCode = fault.TypeMismatch
			refusals++
		}
		if fault.CodeOf(got.err) == wantCode && sameRows(gotRows, wantRows, false) {
			continue
		}
		t.Errorf("%s;\n%s\nKalamDB: %v, then %s\nMySQL: %v, then %s", fill, write,
			got.err, gotRows.describe(wantRows, false), want.err, wantRows.describe(gotRows, false))
		if differences++; differences == *differencesFlag {
			return
		}
	}
	if t.Logf("MySQL refused %d of %d writes", refusals, writes); refusals < writes/5 || refusals > writes*4/5 {
		t.Error("the generator must produce both outcomes often")
	}
}
