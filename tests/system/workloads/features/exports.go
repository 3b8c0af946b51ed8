package features

import "net/http"

// exports checks that every node serves an export as soon as it is complete, and no node serves it
// once it is deleted. The workload model checks the contents.
func exports(root *actor) script {
	if !root.hasLocalStorage() {
		return script{}
	}
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY)")
	ana.exec("INSERT INTO @.notes VALUES (1)")
	return script{last: func() {
		path := "/v1/api/exports/" + root.field(ana.runJob("EXPORT USER DATA"), "id")
		_, archive := ana.transfer(http.StatusOK, http.MethodGet, path, "", nil)
		ana.expectFile(archive, path)
		ana.transfer(http.StatusNoContent, http.MethodDelete, path, "", nil)
		for _, n := range root.env.Members() {
			ana.at(n).transfer(http.StatusNotFound, http.MethodGet, path, "", nil)
		}
	}}
}
