package e2e_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestCPUProfile_isCompleteAfterStop(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p, err := process(t, blackbox.Options{
		DataDir: filepath.Join(t.TempDir(), "data"), Env: []string{"KALAM_CPU_PROFILES=" + dir},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Stop(); err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(filepath.Join(dir, "cpu-*.pprof"))
	if err != nil || len(names) != 1 {
		t.Fatalf("profiles: %v, %v; want one", names, err)
	}
	compressed, err := os.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		t.Fatal(err)
	}
	if profile, err := io.ReadAll(r); err != nil || !bytes.Contains(profile, []byte("nanoseconds")) {
		t.Errorf("not a profile of processor time: %d bytes, %v", len(profile), err)
	}
}

func TestCPUProfile_refusesMissingFolder(t *testing.T) {
	t.Parallel()
	_, err := process(t, blackbox.Options{
		DataDir: filepath.Join(t.TempDir(), "data"),
		Env:     []string{"KALAM_CPU_PROFILES=" + filepath.Join(t.TempDir(), "missing")},
	})
	if err == nil || !strings.Contains(err.Error(), "KALAM_CPU_PROFILES must name") {
		t.Errorf("got %v, want an error that names the variable", err)
	}
}
