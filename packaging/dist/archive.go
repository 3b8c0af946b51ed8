package main

import "path"

// archive makes the file that is unpacked anywhere: kalamdb-… has the server and the shell,
// kalam-… the shell alone, and …-small a server for one node. In the unpacked folder the commands
// of the README work as they stand, and the folders bin and share fit /usr/local too.
func (r *release) archive(p platform, b binaries) error {
	name := "kalamdb"
	if b.server == nil {
		name = "kalam"
	}
	name += "-" + r.version + "-" + p.os + "-" + p.arch
	t := r.shared("share/zsh/site-functions")
	t.add("LICENSE", r.common.licence)
	t.add("NOTICES.txt", r.common.notices)
	t.add("README.md", r.common.readme)
	suffix := ""
	if p.os == "windows" {
		suffix = ".exe"
	}
	t.program("bin/kalam"+suffix, b.kalam)
	if b.server != nil {
		t.program("bin/kalamdb-server"+suffix, b.server)
		t.add("kalamdb.toml", r.common.settings)
		t.include("share/kalamdb/monitoring", r.common.monitoring)
		t.add("share/man/man8/kalamdb-server.8", r.common.manuals["kalamdb-server.8"].data)
	}
	all := tree{}
	all.include(name, t)
	if p.os == "windows" {
		data, err := all.zip(r.time)
		if err != nil {
			return err
		}
		return r.write(name+".zip", data)
	}
	options := small
	if p.arch == "amd64" {
		options = smallX86
	}
	data, err := all.tarXZ(r.time, options)
	if err != nil {
		return err
	}
	if b.small {
		name += "-small"
	}
	return r.write(name+".tar.xz", data)
}

// shared returns the shell's manual and completions, and the client for its templates.
func (r *release) shared(zsh string) tree {
	t := tree{}
	for name, page := range r.common.manuals {
		if path.Ext(name) == ".1" {
			t["share/man/man1/"+name] = page
		}
	}
	t.include("share/kalamdb", r.common.client)
	t.add("share/bash-completion/completions/kalam", r.common.bash)
	t.add(zsh+"/_kalam", r.common.zsh)
	t.add("share/fish/vendor_completions.d/kalam.fish", r.common.fish)
	t.add("share/powershell/kalam.ps1", r.common.power)
	return t
}
