package testkit

import (
	"os/exec"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// Redis starts a Redis server that syncs each write and ends with the test, which is skipped
// where there is none to start. args are further settings, as "--name", "value".
func Redis(t testing.TB, args ...string) *blackbox.Redis {
	t.Helper()
	requireTier(t, "_packages")
	if _, err := exec.LookPath(blackbox.RedisProgram); err != nil {
		t.Skipf("needs %s, which is in Debian's package of that name", blackbox.RedisProgram)
	}
	r, err := blackbox.StartRedis(t.Context(), args...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}
