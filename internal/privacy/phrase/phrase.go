// Package phrase finds a user's id by the words around it, because the id itself can be any word.
// It is for the texts that detail.Marks does not describe: messages that earlier releases stored or
// sent, and untyped text such as quoted values. Its test fails for a message whose ids would be
// missed after release 0.4 has dropped the marks. It has no state and starts no goroutines.
package phrase

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// phrases are the texts before and after an id in the server's messages. They include those of
// earlier releases, whose messages are stored. "" stands for the end of a word.
var phrases = [][2]string{
	{"user ", ""}, {"User ", ""}, {"owner ", ""}, {"owned by ", ""}, {"file of ", ""},
	{"data of ", ""}, {"the id ", " belonged"}, {"rows of ", " removed"}, {"rows of ", " in table"},
	{"rows of ", ", "}, {"can't copy ", " to itself"}, {": ", " was erased"}, {": ", ": "},
	{"add rows as ", ""}, {"flows of ", ""}, {"creator ", ", who"}, {"column and must be ", ", not"},
	{"'", "'"}, {`"`, `"`},
}

// otherNames are the words after which a quoted name is not a user's.
var otherNames = []string{"group ", "table ", "column ", "namespace ", "storage ", "index ",
	"constraint ", "role ", "option ", "job ", "flow ", "topic ", "path ", "file "}

// Find returns the places where a text names a user, as a map from start to end. The user may be a
// group's owner id.
func Find(text string, user ident.UserID) map[int]int {
	ends := make(map[int]int)
	find := func(before, id, after string) {
		for at := 0; id != ""; at++ {
			i := strings.Index(text[at:], before+id+after)
			if i < 0 {
				return
			}
			at += i
			end := at + len(before) + len(id)
			if (after != "" || endsWord(text[end:])) && (len(before) > 1 || !namesOther(text[:at])) {
				ends[at+len(before)] = end
			}
		}
	}
	id := user.Shown()
	if _, ok := user.Group(); ok {
		find("group ", id, "")
		find("Group ", id, "")
		find(": ", id, " is a group")
		return ends
	}
	for _, p := range phrases {
		find(p[0], id, p[1])
	}
	if quoted := strconv.Quote(id); quoted[1:len(quoted)-1] != id {
		find(`"`, quoted[1:len(quoted)-1], `"`)
	}
	if strings.Trim(id, "0123456789.-") != "" { // a number in a key is rarely an id
		find(" = ", id, "")
	}
	return ends
}

func endsWord(rest string) bool {
	rest = strings.TrimPrefix(rest, ".")
	return rest == "" || strings.ContainsRune(" ,:;)", rune(rest[0]))
}

func namesOther(before string) bool {
	for _, word := range otherNames {
		if strings.HasSuffix(before, word) {
			return true
		}
	}
	return false
}

// Removed replaces a whole text that may contain the id of an erased user.
const Removed = "(removed by an erasure)"
