// Command dist builds what a release hands out, for each platform: an archive, and for
// servers on Linux a Debian package and a container image; and the clients for npm and
// Python. `make dist` runs it in the root of the repository.
//
// The same commit gives the same bytes: times are those of the commit, names are sorted,
// owners are numbers, and no path of the machine gets in. Go and xz have to be of the same
// versions.
package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// release is what all packages of a run have in common.
type release struct {
	version  string    // without a leading v
	tag      string    // as git describes the commit
	revision string    // the commit
	time     time.Time // of the commit
	out      string    // the folder of the packages
	work     string    // a folder for what is between, removed at the end
	common   common
}

// platform is one that Go compiles for.
type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "/" + p.arch }

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func run(args []string) (err error) {
	var r release
	flags := flag.NewFlagSet("dist", flag.ContinueOnError)
	flags.StringVar(&r.tag, "version", "", "`version` as git describes it")
	flags.StringVar(&r.revision, "revision", "", "`commit` that is built")
	seconds := flags.Int64("time", 0, "time of the commit, in `seconds` since 1970")
	flags.StringVar(&r.out, "out", "bin/dist", "`folder` of the packages; its files are replaced")
	platforms := flags.String("platforms", "", "`list` such as linux/amd64 darwin/arm64")
	servers := flags.String("servers", "", "those of the `list` that get the server too")
	if err := flags.Parse(args); err != nil {
		return err
	}
	all, err := parsePlatforms(*platforms)
	if err != nil {
		return err
	}
	whole, err := parsePlatforms(*servers)
	if err != nil {
		return err
	}
	if r.tag == "" || r.revision == "" || *seconds <= 0 || len(all) == 0 {
		return errors.New("-version, -revision, -time and -platforms are needed; use make dist")
	}
	r.version, r.time = strings.TrimPrefix(r.tag, "v"), time.Unix(*seconds, 0).UTC()
	if err := emptyFolder(r.out); err != nil {
		return err
	}
	if r.work, err = os.MkdirTemp("", "kalamdb-dist-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.work)) }()
	if r.common, err = r.describe(); err != nil {
		return err
	}
	if r.common.client, err = r.npm(); err != nil {
		return err
	}
	for _, p := range all {
		if err := r.pack(p, slices.Contains(whole, p)); err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
	}
	if err := r.wheel(); err != nil {
		return err
	}
	return r.sums()
}

func parsePlatforms(list string) ([]platform, error) {
	var all []platform
	for _, text := range strings.Fields(list) {
		system, arch, ok := strings.Cut(text, "/")
		if !ok || system == "" || arch == "" {
			return nil, fmt.Errorf("%q is no platform; write linux/amd64", text)
		}
		all = append(all, platform{system, arch})
	}
	return all, nil
}

// emptyFolder makes a folder, or removes the files of one.
func emptyFolder(name string) error {
	if err := os.MkdirAll(name, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(name)
	for _, e := range entries {
		err = errors.Join(err, os.Remove(filepath.Join(name, e.Name())))
	}
	return err
}

// smallTags returns the flag of `make small`. It replaces the tags in GOFLAGS, so it repeats them.
func smallTags() string {
	return "-tags=kalamdb_lean," + os.Getenv("KALAM_BUILD_TAGS")
}

// pack builds the programs for a platform and makes its packages.
func (r *release) pack(p platform, server bool) error {
	var b binaries
	var err error
	if b.kalam, err = r.build(p, "./cli/cmd/kalam"); err != nil {
		return err
	}
	if server {
		if b.server, err = r.build(p, "./server/cmd/kalamdb-server"); err != nil {
			return err
		}
	}
	if err := r.archive(p, b); err != nil || !server {
		return err
	}
	small := binaries{kalam: b.kalam, small: true}
	if small.server, err = r.build(p, "./server/cmd/kalamdb-server", smallTags()); err != nil {
		return err
	}
	if err := r.archive(p, small); err != nil || p.os != "linux" {
		return err
	}
	if err := r.deb(p, b); err != nil {
		return err
	}
	return r.image(p, b)
}

// write makes one file of the folder of packages.
func (r *release) write(name string, data []byte) error {
	fmt.Fprintf(os.Stdout, "%s %.1f MB\n", filepath.Join(r.out, name), float64(len(data))/1e6)
	return os.WriteFile(filepath.Join(r.out, name), data, 0o644)
}

// sums writes the checksums of all packages as sha256sum reads them.
func (r *release) sums() error {
	entries, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var sums bytes.Buffer
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(r.out, e.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(data), e.Name())
	}
	return r.write("SHA256SUMS", sums.Bytes())
}
