package mention

import (
	"encoding/json"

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
