package config_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/config"
)

func TestLoad_warnsOfIgnoredFile(t *testing.T) {
	project, empty := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(project, config.FileName), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for in, want := range map[*config.Input]int{
		{Home: empty, Dir: project}:                        1,
		{Home: empty, Dir: project, File: config.FileName}: 0,
		{Home: project, Dir: project}:                      0,
		{Home: project, Dir: empty}:                        0,
	} {
		l, err := config.Load(*in)
		if err != nil {
			t.Fatal(err)
		}
		if len(l.Warnings) != want {
			t.Errorf("%+v: got the warnings %q, want %d", in, l.Warnings, want)
		}
	}
}
