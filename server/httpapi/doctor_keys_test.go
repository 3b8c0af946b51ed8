package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestDoctor_longKeys(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_LIMITS_KEY_SIZE=1MiB")
	root := servertest.Root()
	s.MustSQL(t, root, `CREATE NAMESPACE app; CREATE SHARED TABLE app.fine (k TEXT PRIMARY KEY, v TEXT);
		CREATE USER TABLE app.pairs (a VARCHAR(500), n INT, b TEXT, PRIMARY KEY (a, n, b));
		INSERT INTO app.fine VALUES (REPEAT('k', 8000), REPEAT('v', 9000));
		INSERT INTO app.pairs VALUES ('a', 1, 'b'), (REPEAT('a', 500), 1, REPEAT('b', 8000))`)
	_, body := s.Do(t, http.MethodGet, "/v1/api/doctor", nil, root)
	if got := string(body); strings.Contains(got, "app.fine") ||
		!strings.Contains(got, "Table app.pairs has 1 row with a primary key of more than 8 KiB, up to 8500 bytes") {
		t.Errorf("got %s", got)
	}
}
