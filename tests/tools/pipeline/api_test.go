package pipeline_test

import "testing"

func TestCheckAPI_system(t *testing.T) {
	r := newRepository(t)
	const check = ".ci/check-api ./apidiff . store"
	r.write("docs/clients/embedding.md", read(t, "docs/clients/embedding.md"))
	r.write("apidiff", "#!/bin/sh\necho Ignoring internal package x >&2; cat $2\n")
	r.write(".ci/api-additions.txt", "")

	r.write("store.api", "Compatible changes:\n- (*DB).Recommended: added\n")
	r.passes(check)
	r.fails(check+" newmodule", "\nnewmodule\n")
	r.fails(".ci/check-api false . store")

	r.write("store.api", "Compatible changes:\n- ./cold.(*Reader).Each: added\n"+
		"- package github.com/kalamdb/kalamdb-go/store/extra: added\n")
	const additions = "\nstore/cold.(*Reader).Each\nstore/extra\n"
	r.fails(check, additions, "under internal/")
	r.write(".ci/api-additions.txt", additions)
	r.passes(check)

	r.write("store.api", "Incompatible changes:\n- Open: removed\nCompatible changes:\n- New: added\n")
	r.fails(check, "Open: removed", "deprecated alias")
}
