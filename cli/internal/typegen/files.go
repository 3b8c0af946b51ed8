package typegen

import (
	"cmp"
	"slices"
)

// fileColumns are the names and types in user_files. A test in sdk/typescript compares them with
// the server's.
var fileColumns = [][2]string{
	{"id", "TEXT"}, {"path", "TEXT"}, {"name", "TEXT"}, {"content_type", "TEXT"}, {"size", "BIGINT"},
	{"uploaded", "BIGINT"}, {"sha256", "TEXT"}, {"storage", "TEXT"}, {"created_at", "TIMESTAMP"},
	{"updated_at", "TIMESTAMP"}, {"created_by", "TEXT"}, {"metadata", "JSON"},
}

// withFileTables adds user_files to each namespace that lacks it. The server creates that table on
// first use, which is too late for the code that uses it.
func withFileTables(relations []relation) []relation {
	files := relation{name: "user_files", owners: "both"}
	for _, c := range fileColumns {
		files.columns = append(files.columns, relationColumn{
			Column: Column{Name: c[0], Type: c[1], Nullable: c[0] != "id"}, computed: c[0] == "created_by"})
	}
	byName := func(a, b relation) int {
		return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.name, b.name))
	}
	all := slices.SortedFunc(slices.Values(relations), byName)
	for _, r := range relations {
		files.namespace = r.namespace
		if i, found := slices.BinarySearchFunc(all, files, byName); !found && r.owners != "" {
			all = slices.Insert(all, i, files)
		}
	}
	return all
}
