package mention

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

// InResult reports whether the saved result of a request, which is JSON or a message, names a user.
func InResult(result []byte, user ident.UserID) bool {
	if !user.NamedInJSON(result) && !user.NamedIn(string(result)) {
		return false
	}
	var doc any
	if json.Unmarshal(result, &doc) != nil {
		return detail.Marks("").Names(string(result), user)
	}
	return inJSON(doc, user, false)
}

// notUsers are the members of a result that hold texts of the server or the names of other things.
var notUsers = map[string]bool{"columns": true, "seq": true, "code": true, "sha256": true,
	"role": true, "group": true}

// inJSON searches a decoded document. In the value of a column, a member's name can be an id too.
func inJSON(doc any, user ident.UserID, inColumn bool) bool {
	switch doc := doc.(type) {
	case string:
		return InValue(doc, user)
	case []any:
		for _, v := range doc {
			if inJSON(v, user, inColumn) {
				return true
			}
		}
	case map[string]any:
		if marks, ok := doc["marks"].(string); ok && !inColumn { // the error of a failed request
			message, _ := doc["message"].(string)
			return message == string(user) || detail.Marks(marks).Names(message, user)
		}
		for name, v := range doc {
			if inColumn && name == string(user) ||
				(inColumn || !notUsers[name]) && inJSON(v, user, inColumn || name == "v") {
				return true
			}
		}
	}
	return false
}

// AnyInResult is InResult for users who can only be recognized, such as those whose ids are hashed.
func AnyInResult(result []byte, matches func(ident.UserID) bool) bool {
	texts := []string{string(result)}
	d := json.NewDecoder(bytes.NewReader(result))
	for token, err := d.Token(); err == nil; token, err = d.Token() { // it need not be JSON
		if text, ok := token.(string); ok {
			texts = append(texts, text)
		}
	}
	tried := make(map[string]bool)
	for _, text := range texts {
		for _, separators := range []string{"", `"`, "'", " ,;)"} {
			isSeparator := func(r rune) bool { return strings.ContainsRune(separators, r) }
			for word := range strings.FieldsFuncSeq(text, isSeparator) {
				for _, id := range []string{word, strings.TrimRight(word, ".:")} {
					if !tried[id] && matches(ident.UserID(id)) && InResult(result, ident.UserID(id)) {
						return true
					}
					tried[id] = true
				}
			}
		}
	}
	return false
}
