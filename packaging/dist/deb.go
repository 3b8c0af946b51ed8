package main

import (
	"bytes"
	"compress/gzip"
	"crypto/md5"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/blakesmith/ar"
)

// debSettings is the file of settings in the package, which dpkg keeps when it was changed.
const debSettings = "etc/kalamdb/kalamdb.toml"

// dataFolder is where the packages for Linux and the image have the data.
const dataFolder = "/var/lib/kalamdb"

// debVersion is a version as Debian orders them: 0.2.0~rc.1 comes before 0.2.0, and
// 0.2.0+5.gabc after it. A commit before the first version is 0.0.0+abc.
func debVersion(version string) string {
	base, rest, _ := strings.Cut(version, "-")
	if !strings.Contains(base, ".") {
		return "0.0.0+" + strings.ReplaceAll(version, "-", ".")
	}
	separator := ""
	if rest != "" {
		separator = "~" // a version before the release
		if rest[0] >= '0' && rest[0] <= '9' || rest == "dirty" {
			separator = "+" // commits after it
		}
	}
	return base + separator + strings.ReplaceAll(rest, "-", ".")
}

// deb makes the package for Debian and Ubuntu.
func (r *release) deb(p platform, b binaries) error {
	files, err := r.debFiles(b)
	if err != nil {
		return err
	}
	control, err := r.debControl(p, files)
	if err != nil {
		return err
	}
	var out bytes.Buffer
	w := ar.NewWriter(&out)
	if err := w.WriteGlobalHeader(); err != nil {
		return err
	}
	add := func(name string, data []byte, err error) error {
		if err != nil {
			return err
		}
		err = w.WriteHeader(&ar.Header{Name: name, ModTime: r.time, Mode: 0o100644,
			Size: int64(len(data))})
		if err == nil {
			_, err = w.Write(data)
		}
		return err
	}
	if err := add("debian-binary", []byte("2.0\n"), nil); err != nil {
		return err
	}
	data, err := control.tarXZ(r.time, quick)
	if err := add("control.tar.xz", data, err); err != nil {
		return err
	}
	data, err = files.tarXZ(r.time, quick)
	if err := add("data.tar.xz", data, err); err != nil {
		return err
	}
	return r.write("kalamdb_"+debVersion(r.version)+"_"+p.arch+".deb", out.Bytes())
}

// debFiles returns what the package installs.
func (r *release) debFiles(b binaries) (tree, error) {
	t := tree{}
	t.include("usr", r.shared("share/zsh/vendor-completions"))
	delete(t, "usr/share/powershell/kalam.ps1")
	t["usr/share/man/man8/kalamdb-server.8"] = r.common.manuals["kalamdb-server.8"]
	for _, name := range slices.Collect(maps.Keys(t)) {
		if !strings.HasPrefix(name, "usr/share/man/") {
			continue
		}
		page, err := compress(t[name].data)
		if err != nil {
			return nil, err
		}
		t.add(name+".gz", page)
		delete(t, name)
	}
	unit, err := os.ReadFile("packaging/files/kalamdb.service")
	if err != nil {
		return nil, err
	}
	settings := bytes.Replace(r.common.settings,
		[]byte(`# data_dir = "data"`), []byte(`data_dir = "`+dataFolder+`"`), 1)
	if bytes.Equal(settings, r.common.settings) {
		return nil, errors.New("kalamdb.toml has no data_dir that could be set")
	}
	// An upgrade replaces an unedited file, and must not change how the server behaves.
	settings = bytes.Replace(settings, []byte("\nexact = true"), []byte("\n# exact = true"), 1)
	t.program("usr/bin/kalam", b.kalam)
	t.program("usr/bin/kalamdb-server", b.server)
	t.add("usr/lib/systemd/system/kalamdb.service", unit)
	t.add("usr/share/doc/kalamdb/copyright", r.common.copyright())
	t.add("usr/share/doc/kalamdb/README.md", r.common.readme)
	t.include("usr/share/kalamdb/monitoring", r.common.monitoring)
	t[debSettings] = entry{mode: 0o640, data: settings} // for secrets; postinst sets its group
	return t, nil
}

func compress(data []byte) ([]byte, error) {
	var b bytes.Buffer
	w, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(data); err != nil {
		return nil, err
	}
	err = w.Close() // it writes the end
	return b.Bytes(), err
}

// debControl returns what dpkg reads and runs.
func (r *release) debControl(p platform, files tree) (tree, error) {
	t := tree{}
	size, sums := 0, strings.Builder{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		size += len(files[name].data)
		if name != debSettings {
			fmt.Fprintf(&sums, "%x  %s\n", md5.Sum(files[name].data), name)
		}
	}
	head := fmt.Sprintf("Package: kalamdb\nVersion: %s\nArchitecture: %s\nInstalled-Size: %d\n",
		debVersion(r.version), p.arch, (size+1023)/1024)
	for _, name := range []string{"control", "postinst", "prerm", "postrm"} {
		text, err := os.ReadFile(path.Join("packaging/files/deb", name))
		if err != nil {
			return nil, err
		}
		if name == "control" {
			t.add(name, append([]byte(head), text...))
		} else {
			t.program(name, text)
		}
	}
	t.add("conffiles", []byte("/"+debSettings+"\n"))
	t.add("md5sums", []byte(sums.String()))
	return t, nil
}
