package definitions_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// rewriteColumn is the generated column that is added to force a rewrite.
const rewriteColumn = "rewritten"

func TestOperations_system(t *testing.T) {
	for name, options := range map[string]string{
		"with the usual defaults": "", "with the defaults of MySQL": "WITH (compatibility = 'mysql')",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newDatabase(t, options).runOperations()
		})
	}
}

func (d *database) runOperations() {
	d.insert(0)
	d.insert(1)
	want := d.read("app")
	if d.Failed() {
		d.Fatal("the fixtures are invalid")
	}
	d.await(d.root, "FLUSH ALL IN app")
	d.expect("a flush", "app", want)
	d.insert(2) // so that there are hot and cold rows
	want = d.read("app")

	d.await(d.root, "BACKUP NAMESPACE app TO STORAGE safe PATH 'first'")
	d.await(d.root, "BACKUP NAMESPACE app TO STORAGE safe")
	d.restoreAs("full_backup", want)
	d.kalam("export", "ana.zip")
	d.openExport()
	d.importExport("an import", want)
	d.roundTripCSV(want)
	d.roundTripDump(want)

	for _, f := range d.tables {
		d.alter(&f, f.change)
	}
	want = d.read("app")
	d.await(d.root, "BACKUP NAMESPACE app TO STORAGE safe INCREMENTAL")
	d.await(d.root, "RESTORE NAMESPACE app FROM STORAGE safe VERIFY ONLY")
	d.restoreAs("incremental_backup", want)

	for _, f := range d.tables {
		if !f.stream() { // which can't be rewritten
			d.alter(&f, "ALTER TABLE @ ADD "+rewriteColumn+" INT AS (n + 1)")
		}
	}
	d.expect("a rewrite", "app", want)
	d.importExport("an import into changed tables", want)
	d.deleteRows(true)
	d.await(d.root, "RESTORE USER 'ana' FROM STORAGE safe PATH 'first'")
	d.await(d.root, "RESTORE USER 'room' FROM STORAGE safe PATH 'first'")
	d.expect("RESTORE USER into changed tables", "app", want)

	d.await(d.root, "FLUSH ALL IN app")
	d.await(d.root, "BACKUP NAMESPACE app TO STORAGE safe INCREMENTAL")
	d.erase(want)
}

// restoreAs restores the latest backup under another name, and compares rows and definitions.
func (d *database) restoreAs(ns string, want state) {
	d.Helper()
	d.await(d.root, "RESTORE NAMESPACE app AS "+ns+" FROM STORAGE safe")
	d.expect("restoring "+ns, ns, want)
	for _, f := range d.tables {
		original := fmt.Sprint(d.run(d.root, "SHOW CREATE TABLE app."+f.name))
		restored := fmt.Sprint(d.run(d.root, "SHOW CREATE TABLE "+ns+"."+f.name))
		if strings.ReplaceAll(restored, ns, "app") != original {
			d.Errorf("the restored definition is\n%s\nwant\n%s", restored, original)
		}
	}
	d.await(d.root, "DROP NAMESPACE "+ns+" CASCADE")
}

// openExport compares the results of kalam open with those of the server.
func (d *database) openExport() {
	var queries, checks string
	for _, f := range d.owned() {
		for _, owner := range []string{"app.", "app.room."} {
			queries += "SELECT " + d.columns("app."+f.name, true) + " FROM " + owner + f.name + " ORDER BY n;"
		}
		if f.probe != "" {
			queries += "SELECT n FROM app." + f.name + " WHERE " + f.probe + ";"
		}
		checks += "CHECK TABLE app." + f.name + ";"
	}
	want := d.kalam("--format", "csv", "-c", queries)
	got := d.kalam("open", "ana.zip", "--format", "csv", "-c", queries+checks)
	findings, same := strings.CutPrefix(got, want)
	if !same || strings.Contains(findings, "CORRUPTION") || !strings.Contains(findings, ",ok,") {
		same := 0
		for same < min(len(got), len(want)) && got[same] == want[same] {
			same++
		}
		d.Errorf("kalam open prints\n%.500s\nwant\n%.500s", got[max(0, same-100):], want[max(0, same-100):])
	}
}

func (d *database) importExport(name string, want state) {
	d.Helper()
	d.deleteRows(false)
	d.kalam("import", "ana.zip")
	d.kalam("import", "ana.zip") // must recognize its own rows
	d.expect(name, "app", want)
}

func (d *database) roundTripCSV(want state) {
	for _, f := range d.owned() {
		d.write(f.name+".csv", d.kalam("--format", "csv", "-c",
			"SELECT "+d.columns("app."+f.name, false)+" FROM app."+f.name))
	}
	d.deleteRows(false)
	for _, f := range d.owned() {
		d.kalam("import", "app."+f.name, f.name+".csv")
	}
	d.expect("a round trip through CSV", "app", want)
}

// erase erases ana. In the group's rows only the author may change, also in a restored backup.
func (d *database) erase(want state) {
	d.await(d.root, "ERASE USER 'ana'")
	d.erased = true
	alias := testkit.Must(d, d.root, "SELECT who FROM app.room.parent").Strings()[0][0]
	if !strings.HasPrefix(alias, "erased-") {
		d.Fatalf("the author is %s", alias)
	}
	for key, rows := range want {
		want[key] = strings.ReplaceAll(rows, `"ana"`, `"`+alias+`"`)
	}
	d.expect("an erasure", "app", want)
	for _, f := range d.owned() {
		testkit.WantRows(d, d.root, "SELECT n FROM app.*."+f.name+" WHERE _owner = 'ana'")
	}
	d.restoreAs("before_erasure", want)
}
