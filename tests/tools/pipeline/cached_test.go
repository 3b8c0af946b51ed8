package pipeline_test

import "testing"

func TestCached_system(t *testing.T) {
	r := newRepository(t)
	// The variables V and THEN are not part of the key, so they show which build made an entry.
	r.write("get", `#!/bin/sh -e
		.ci/cached tool 'cat input' 'echo "made by $V" > "$OUT/file"; eval "$THEN"'
		cat .cache/tool/file`)
	r.fails("V=unknown-inputs ./get")
	r.write("input", "1")
	r.fails("V=failed THEN=false ./get")
	r.fails("V=killed THEN='kill -9 $PPID' ./get")
	r.passes("V=first ./get", "made by first")
	r.passes("rm -r .cache; V=second ./get", "made by first")

	r.write("input", "2")
	r.passes("V=slower THEN='V=faster THEN= ./get > /dev/null' ./get", "made by faster")
	r.fails("grep -rE 'slower|failed' $KALAM_CACHE")

	r.write("input", "1")
	r.passes("V=third ./get", "made by first")
	r.passes("rm -r $KALAM_CACHE/tools/*.*; V=fourth ./get", "made by fourth")
}
