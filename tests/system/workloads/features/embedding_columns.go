package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
)

// embeddingColumns checks that texts written around a fault get their vectors, that a new model
// replaces them, and that filling starts no flow.
func embeddingColumns(root *actor) script {
	origin := root.serve(root.env.ColumnProvider, http.HandlerFunc(embedLengths))
	ana := root.newUser("ana")
	root.exec("CREATE MODEL @_fill WITH (api = 'openai', url = '%s/v1', name = 'n', "+
		"dimensions = 2)", origin)
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY, body TEXT, " +
		"e EMBEDDING(2) EMBED body USING @_fill)")
	root.exec("CREATE SHARED TABLE @.pages (id INT PRIMARY KEY, body TEXT, " +
		"e EMBEDDING(2) EMBED body USING @_fill)")
	root.exec("CREATE TABLE @.updates (body TEXT PRIMARY KEY)")
	root.exec("CREATE FLOW @.on_update ON UPDATE OF @.notes WHEN NEW.id = 100 DO " +
		"(REPLACE INTO @.updates VALUES (CONCAT(OLD.body, '>', NEW.body)))")
	name, round := "n", 0
	// The number of rows whose vector is missing or wrong.
	const wrong = "SELECT COUNT(*) FROM @.%s WHERE NOT VECTOR_TO_STRING(e) <=> " +
		"CONCAT('[%d, ', LENGTH(body), ']')"
	return script{
		before: func() {
			name += "n"
			root.exec("ALTER MODEL @_fill SET (name = '%s')", name)
			ana.expect(0, wrong+" AND e IS NOT NULL", "notes", len(name))
			round++
			ana.exec("REPLACE INTO @.notes (id, body) VALUES (100, 'round %d')", round)
		},
		during: func() {
			text := strings.Repeat("x", 1+root.steps%50)
			ana.exec("REPLACE INTO @.notes (id, body) VALUES (%d, '%s')", root.steps%5, text)
			root.exec("REPLACE INTO @.pages (id, body) VALUES (%d, '%s')", root.steps%5, text)
		},
		after: func() {
			ana.await(0, wrong, "notes", len(name))
			root.await(0, wrong, "pages", len(name))
			ana.exec("UPDATE @.notes SET body = 'end %d' WHERE id = 100", round)
			ana.await(1, "SELECT COUNT(*) FROM @.updates WHERE body = 'round %d>end %[1]d'", round)
			ana.expect(0, "SELECT COUNT(*) FROM @.updates WHERE body = 'round %d>round %[1]d'", round)
		},
		last: func() {
			root.refuses("IN_USE", "DROP MODEL @_fill")
		},
	}
}

// embedLengths is a provider whose vectors have the lengths of the model's name and of the text.
func embedLengths(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Model string
		Input []string
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	var data []string
	for _, text := range request.Input {
		data = append(data, fmt.Sprintf(`{"embedding": [%d, %d]}`, len(request.Model), len(text)))
	}
	fmt.Fprintf(w, `{"data": [%s]}`, strings.Join(data, ", "))
}
