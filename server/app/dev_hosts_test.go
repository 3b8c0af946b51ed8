package app_test

import (
	"net/http"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestRun_checksHostsOnlyInDevelopment(t *testing.T) {
	t.Parallel()
	for dev, unlisted := range map[bool]int{true: http.StatusForbidden, false: http.StatusOK} {
		s := servertest.StartWith(t, app.Options{Dev: dev,
			Config: servertest.Config(t, "KALAMDB_SERVER_DEV_HOSTS=phone.example")})
		for host, want := range map[string]int{"phone.example": http.StatusOK, "db.example": unlisted} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/v1/api/healthcheck", nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Host, req.Close = host, true
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			if res.Body.Close(); res.StatusCode != want {
				t.Errorf("dev = %v, host %s: status %d, want %d", dev, host, res.StatusCode, want)
			}
		}
	}
}
