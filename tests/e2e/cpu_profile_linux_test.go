package e2e_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestCPUProfile_reportsFullDisk(t *testing.T) {
	t.Parallel()
	disk := testkit.SmallDisk(t)
	p, err := process(t, blackbox.Options{
		DataDir: filepath.Join(t.TempDir(), "data"), Env: []string{"KALAM_CPU_PROFILES=" + disk},
	})
	if err != nil {
		t.Fatal(err)
	}
	filler, err := os.Create(filepath.Join(disk, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	defer filler.Close()
	for block := make([]byte, 4096); err == nil; {
		_, err = filler.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	if err := p.Stop(); err == nil || !strings.Contains(p.Tail(5), "no space left") {
		t.Errorf("the server ended with %v and did not report the lost profile:\n%s", err, p.Tail(5))
	}
}
