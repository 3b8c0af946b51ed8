package schemadiff

import (
	"slices"
)

// The server creates user_files at the first upload or grant, with the longest HISTORY of the
// tables that have a FILE column. A Schema is the same before and after that.
const filesTable = "user_files"

// removeBuiltInParts leaves only the parts of user_files that a schema has added.
func (t *table) removeBuiltInParts() {
	t.kind, t.primaryKey, t.collation = "", "", ""
	t.columns = append([]column(nil), t.columns[t.position("metadata")+1:]...)
	delete(t.indexes, "path")
	delete(t.indexes, "sha256")
	for _, name := range []string{"AUTHOR", "USE_USER_STORAGE", "COMMENT"} {
		delete(t.options, name)
	}
}

// fileHistory returns the HISTORY that the server gives to user_files, or "".
func (s *Schema) fileHistory(namespace string) (longest string) {
	isFile := func(c column) bool { return c.typ == "FILE" }
	for _, o := range s.all(kindTable) {
		if history := o.table.options["HISTORY"]; o.id.namespace == namespace &&
			period(history) > period(longest) && slices.ContainsFunc(o.table.columns, isFile) {
			longest = history
		}
	}
	return longest
}

// normalizeFiles includes user_files exactly if it was changed, or the server gives it a HISTORY.
func (s *Schema) normalizeFiles() {
	for _, namespace := range s.Namespaces() {
		id := objectID{kindTable, namespace, filesTable}
		plain, o := &object{id: id, table: emptyTable(id)}, s.byID[id]
		if history := s.fileHistory(namespace); history != "" && o == nil {
			plain.table.options["HISTORY"] = history
			s.add(plain)
		} else if history == "" && o != nil && o.fingerprint() == plain.fingerprint() {
			s.objects = slices.DeleteFunc(s.objects, func(other *object) bool { return other == o })
			delete(s.byID, id)
		}
	}
}

// raiseFileHistory changes the old user_files as the changes of other tables will.
func (c *comparison) raiseFileHistory(t *table) {
	needed := c.to.fileHistory(t.id.namespace)
	if period(needed) > max(period(c.from.fileHistory(t.id.namespace)), period(t.options["HISTORY"])) {
		t.options["HISTORY"] = needed
	}
}
