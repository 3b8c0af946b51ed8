// Command tagrelease prepares a release: a commit beside HEAD in which the modules require
// each other by version, and a tag for each module, so that the go command finds them in the
// repository. It changes neither a branch nor a file of the working tree, and never pushes.
// Without -write it makes no tags, but prints them.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
)

func main() {
	version := flag.String("version", "", "`version` to release, as v0.2.0")
	write := flag.Bool("write", false, "make the tags")
	flag.Parse()
	if err := release(os.Stdout, ".", *version, *write); err != nil {
		fmt.Fprintln(os.Stderr, "tagrelease:", err)
		os.Exit(1)
	}
}

// release tags version in the repository around dir.
func release(out io.Writer, dir, version string, write bool) error {
	r, err := open(dir)
	if err != nil {
		return err
	}
	if err := r.check(version); err != nil {
		return err
	}
	modules, err := r.modules()
	if err != nil {
		return err
	}
	commit, err := r.commit(version, modules)
	if err != nil {
		return err
	}
	tags := []string{version}
	for _, m := range modules {
		tags = append(tags, m.name+"/"+version)
	}
	if !write {
		fmt.Fprintf(out, "would tag commit %s (git show %[1]s) as\n  %s\n"+
			"Nothing refers to it yet; DRY_RUN=no makes the tags.\n",
			commit[:12], strings.Join(tags, "\n  "))
		return nil
	}
	if err := r.tag(commit, tags); err != nil {
		return err
	}
	fmt.Fprintf(out, "tagged commit %s. To publish it:\n  git push REMOTE %s\n",
		commit[:12], strings.Join(tags, " "))
	return nil
}
