// Package phrase finds a user's id in the server's messages by the words around it, because the id
// itself can be any word. Its test fails for a message that names a user in another way. It has no
// state and starts no goroutines.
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

// Replace returns a message with alias in each place where it names a user. The user may
// be a group's owner id.
func Replace(text string, user ident.UserID, alias string) string {
	id := user.Shown()
	if id == "" {
		return text
	}
	if _, ok := user.Group(); ok {
		text = replace(text, "group ", id, "", alias)
		text = replace(text, ": ", id, " is a group", alias)
		return replace(text, "Group ", id, "", alias)
	}
	for _, p := range phrases {
		text = replace(text, p[0], id, p[1], alias)
	}
	if quoted := strconv.Quote(id); quoted[1:len(quoted)-1] != id {
		text = replace(text, `"`, quoted[1:len(quoted)-1], `"`, alias)
	}
	if strings.Trim(id, "0123456789.-") != "" { // a number in a key is rarely an id
		text = replace(text, " = ", id, "", alias)
	}
	return text
}

// replace replaces id where it stands between before and after.
func replace(text, before, id, after, alias string) string {
	var b strings.Builder
	done := 0
	for at := 0; ; {
		i := strings.Index(text[at:], before+id+after)
		if i < 0 {
			break
		}
		start := at + i + len(before)
		end := start + len(id)
		if after == "" && !endsWord(text[end:]) || len(before) == 1 && namesOther(text[:at+i]) {
			at += i + 1
			continue
		}
		b.WriteString(text[done:start] + alias)
		done, at = end, end
	}
	if done == 0 {
		return text
	}
	return b.String() + text[done:]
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
