package definitions_test

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestEmbed_dumpAndTypes_system(t *testing.T) {
	t.Parallel()
	provider := modeltest.Start(t)
	s := testkit.Start(t, "KALAMDB_FLOWS_HOSTS="+provider.Host)
	s.Process(t) // the names are fixed, so the server must be the test's own
	d := (&database{T: t, root: s.Root(), home: t.TempDir()}).asRoot()
	d.run(d.root, fmt.Sprintf("CREATE MODEL mini WITH (api = 'openai', url = '%s', name = 'n', secret = '%s', "+
		"dimensions = 384)", provider.URL(modelapi.OpenAI), modeltest.Secret))
	d.run(d.root, "CREATE NAMESPACE app; CREATE SHARED TABLE app.notes (id INT PRIMARY KEY, body TEXT, "+
		"e EMBEDDING(384) EMBED body USING mini); INSERT INTO app.notes (id, body) VALUES (1, 'a text')")
	awaitVector := func() {
		testkit.Eventually(t, "the vector", func() bool {
			return t.Failed() || fmt.Sprint(d.run(d.root, "SELECT COUNT(e) FROM app.notes")) == "[[1]]"
		})
	}
	awaitVector()
	if types := d.kalam("schema", "ts", "--namespace", "app"); !regexp.MustCompile(`\be\??: .*never`).MatchString(types) {
		t.Errorf("the column can be written:\n%s", types)
	}
	d.kalam("dump", "app", "--out", "app.sql")
	d.run(d.root, "DROP NAMESPACE app CASCADE")
	d.kalam("-f", "app.sql")
	awaitVector()
}
