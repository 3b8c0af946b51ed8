package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// All packages with the shell, made twice, are the same. A text stands in for the server,
// whose build takes minutes and has the same flags.
func TestPackages_areTheSameEachTime(t *testing.T) {
	t.Chdir("../..")
	var outs [2]string
	for i := range outs {
		outs[i] = t.TempDir()
		r := release{tag: "v0.2.0", version: "0.2.0", revision: "abc", out: outs[i],
			time: time.Unix(1e9, 0).UTC(), work: t.TempDir()}
		var err error
		if r.common, err = r.describe(); err != nil {
			t.Fatal(err)
		}
		linux := platform{"linux", "amd64"}
		kalam, err := r.build(linux, "./cli/cmd/kalam")
		if err != nil {
			t.Fatal(err)
		}
		whole := binaries{kalam: kalam, server: []byte("the server")}
		for _, pack := range []func() error{
			func() error { return r.archive(linux, whole) },
			func() error { return r.archive(platform{"windows", "amd64"}, binaries{kalam: kalam}) },
			func() error { return r.deb(linux, whole) },
			func() error { return r.image(linux, whole) },
			r.sums,
		} {
			if err := pack(); err != nil {
				t.Fatal(err)
			}
		}
	}
	entries, err := os.ReadDir(outs[0])
	if err != nil || len(entries) != 5 {
		t.Fatalf("%d packages, want 5; %v", len(entries), err)
	}
	for _, e := range entries {
		first, err := os.ReadFile(filepath.Join(outs[0], e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		second, err := os.ReadFile(filepath.Join(outs[1], e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(first, second) {
			t.Errorf("%s differs from build to build", e.Name())
		}
	}
}

func TestDebVersion_ordersAsGitDoes(t *testing.T) {
	inOrder := []struct{ git, deb string }{
		{"4ab0179", "0.0.0+4ab0179"},
		{"4ab0179-dirty", "0.0.0+4ab0179.dirty"},
		{"0.2.0-rc.1", "0.2.0~rc.1"},
		{"0.2.0-rc.1-3-g4ab0179", "0.2.0~rc.1.3.g4ab0179"},
		{"0.2.0", "0.2.0"},
		{"0.2.0-5-g4ab0179", "0.2.0+5.g4ab0179"},
		{"0.2.0-12-g4ab0179", "0.2.0+12.g4ab0179"},
		{"0.3.0", "0.3.0"},
	}
	for i, v := range inOrder {
		if got := debVersion(v.git); got != v.deb {
			t.Errorf("%s is %s, want %s", v.git, got, v.deb)
		}
		if _, err := exec.LookPath("dpkg"); err != nil {
			t.Run("order of "+v.deb, func(t *testing.T) { t.Skip(err) })
			continue
		} else if i == 0 {
			continue
		}
		before := inOrder[i-1].deb
		if err := exec.Command("dpkg", "--compare-versions", before, "lt", v.deb).Run(); err != nil {
			t.Errorf("dpkg does not put %s before %s: %v", before, v.deb, err)
		}
	}
}

func TestRun_refusesWhatItCantBuild(t *testing.T) {
	for _, args := range [][]string{
		{},
		{"-version", "v1.0.0", "-revision", "abc", "-time", "1", "-platforms", "linux"},
		{"-version", "v1.0.0", "-revision", "abc", "-time", "1", "-servers", "/amd64"},
		{"-version", "v1.0.0", "-revision", "abc", "-platforms", "linux/amd64"},
	} {
		if err := run(args); err == nil {
			t.Errorf("dist %q builds", args)
		}
	}
}
