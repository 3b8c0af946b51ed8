package upgrade_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
)

func TestRelease_groupPayer(t *testing.T) {
	t.Parallel()
	root := enginetest.Root
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	f := enginetest.New(t, t.TempDir(), engine.Options{RootPassword: "long enough"})
	runJob := func(sql string) string {
		row := f.Run(root, sql).Rows[0]
		return f.Rows(root, enginetest.WaitFor(row[len(row)-1].Str()))
	}
	f.Run(root, storage+"; CREATE GROUP 'acme'; ALTER GROUP 'acme' SET (payer = 'group')")
	runJob("BACKUP DATABASE TO STORAGE safe")

	f = enginetest.New(t, t.TempDir(), engine.Options{RootPassword: "long enough"})
	f.Run(root, storage+"; CREATE GROUP 'payer'")
	f.Close()
	if err := enginetest.SetBarrier(f.Dir, upgrade.Minimum); err != nil {
		t.Fatal(err)
	}
	f.Open()
	const restore = "RESTORE DATABASE FROM STORAGE safe"
	for _, got := range []string{
		fmt.Sprint(f.Fails(root, fault.Unsupported, "ALTER GROUP 'payer' SET (name = 'x', payer = $1)", "group")),
		fmt.Sprint(f.Fails(root, fault.Unsupported, "alter group payer set (`Payer`=group)")),
		fmt.Sprint(f.Fails(root, fault.Unsupported, `ALTER GROUP payer SET ("payer" = 'group')`)),
		fmt.Sprint(f.Fails(root, fault.Unsupported, "EXECUTE IN GROUP 'payer' (ALTER GROUP payer SET (payer = 'group'))")),
		fmt.Sprint(f.Fails(root, fault.Unsupported,
			"CREATE FLOW n.f ON INSERT OF n.t DO (ALTER GROUP EVENT.owner SET (payer = 'group'))")),
		runJob(restore),
	} {
		if !strings.Contains(got, "CLUSTER UPGRADE") {
			t.Errorf("before the upgrade: %s", got)
		}
	}
	f.Run(root, "ALTER GROUP payer SET (name = 'payer')")

	f.Run(root, "CLUSTER UPGRADE")
	runJob(restore)
	f.Want(root, "acme group\npayer creator", "SELECT id, payer FROM system.groups ORDER BY id")
}
