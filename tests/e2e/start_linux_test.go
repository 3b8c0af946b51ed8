package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestStart_saysWhyNot starts servers whose data directory can't be used: the error has the
// cause that the system gives.
func TestStart_saysWhyNot(t *testing.T) {
	t.Parallel()
	disk := testkit.SmallDisk(t)
	if err := syscall.Mount("", disk, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""); err != nil {
		t.Skipf("a read-only disk needs the right to mount one: %v", err)
	}
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for dir, why := range map[string]string{
		disk:                        "read-only file system",
		filepath.Join(disk, "data"): "read-only file system",
		file:                        "not a directory",
		filepath.Join(file, "data"): "not a directory",
	} {
		_, err := process(t, blackbox.Options{DataDir: dir})
		if err == nil || !strings.Contains(err.Error(), why) || !strings.Contains(err.Error(), dir) {
			t.Errorf("%s: %v, want %q", dir, err, why)
		}
	}
}
