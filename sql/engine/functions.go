package engine

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/internal/bind"
	"github.com/kalamdb/kalamdb-go/sql/internal/builtin"
)

// Use specifies where a function may be called.
type Use uint8

// The uses of functions.
const (
	Allowed  Use = iota + 1 // in statements; in live queries only if FunctionInfo.Aggregate is set
	LiveSafe                // also in live queries: the result depends only on the arguments
	Refused                 // nowhere
)

// String returns the use in a word, for the documentation.
func (u Use) String() string {
	switch u {
	case Allowed:
		return "allowed"
	case LiveSafe:
		return "live-safe"
	case Refused:
		return "refused"
	}
	return "unknown"
}

// FunctionInfo describes one SQL function.
type FunctionInfo struct {
	Name string // upper case
	Use  Use
	// Aggregate is set for aggregate and window functions. Live queries can use
	// them, and are then rerun when their data changes.
	Aggregate bool
	Own       bool // defined by KalamDB, not by MySQL
	// Args and About document the arguments and the result if Own is set.
	Args, About string
}

// own documents the arguments and the result of the functions that KalamDB adds.
var own = map[string][2]string{
	"cosine_distance": {"a, b", "the cosine distance between two embeddings (1 minus the cosine of " +
		"their angle): 0 for the same direction, 2 for opposite directions; NULL if either is NULL or " +
		"all zeros"},
	"l2_distance": {"a, b", "the Euclidean distance between two embeddings; NULL if either is NULL. " +
		"Both distance functions accept EMBEDDING columns, parameters and text such as '[1, 0.5]'. " +
		"Embeddings of different lengths fail with VALUE_OUT_OF_RANGE. NULL sorts first in ORDER BY, " +
		"so filter out such rows with WHERE"},
	"current_group": {"", "the id of the request's group, or in a policy of the group that owns " +
		"the row. NULL outside a group"},
	"is_member": {"user", "whether a user is a member of CURRENT_GROUP(), in any role; false for " +
		"NULL, an invalid id or a dropped user. It fails outside a group, and for a caller who is " +
		"not a member. A write or definer's procedure commits only if the answer still holds"},
	"current_namespace": {"", "the current namespace"},
	"current_role":      {"", "the caller's role"},
	"current_user":      {"", "the same as CURRENT_USER_ID()"},
	"group_role": {"", "the user's role in the request's group, or in a policy in the group that " +
		"owns the row: reader, writer or admin. NULL outside a group"},
	"current_user_id": {"", "the caller's user id, even in a group; if the caller acts on behalf of " +
		"another user, that user's id"},
	"email_verified": {"", "whether the current user's account has a verified email address; false " +
		"if the request's token has another address"},
	"is_guest": {"", "whether the current user's account is a guest's, which has no credentials"},
	"mfa_verified": {"", "whether the current user's token comes from a login with a second " +
		"factor; false if the statement does not run with that user's own token"},
	"token_claim": {"name", "a claim of the current user's token as text, or as JSON text if it is " +
		"not a string. NULL if the claim is missing, or the statement does not run with that user's " +
		"own token"},
	"embed": {"model, text", "the embedding of a text, from a [named model](../data/models.md); " +
		"NULL if the text is NULL or empty. The arguments must be literals or parameters"},
	"try_embed": {"model, text", "like EMBED, but NULL if the model fails, takes more than 3 " +
		"seconds, or a limit is reached"},
	"file_url": {"file_id [, seconds]", "a signed path from which anyone can download a file, for " +
		"an hour or the given time, at most seven days; NULL if an argument is NULL. Append &w=320 " +
		"for a thumbnail"},
	"hybrid_score": {"score, distance", "a ranking from 0 to 2 that combines a word search with a " +
		"vector search; higher is better. It scales the score and the distance over the query's rows " +
		"and adds them; NULL adds nothing. Only in the select list and ORDER BY"},
	"snippet": {"text, words [, length]", "an excerpt of at most 160 characters, or the given " +
		"length, around the search words, as escaped HTML with the matches in `<mark>` elements; " +
		"NULL if an argument is NULL"},
	"last_insert_id": {"[n]", "the AUTO_INCREMENT value of the first row added by the session's " +
		"last INSERT, or 0 if there is none. A request that is not part of a session counts as its own " +
		"session. With an argument, only over the MySQL protocol: returns n, and makes it that value"},
	"snowflake_id": {"", "a new time-ordered BIGINT"},
	"ulid":         {"", "a new time-ordered ULID, as text"},
	"version": {"", "the MySQL version that the SQL dialect follows, and the name of this database: " +
		"8.0.40-KalamDB, or 8.4.0-KalamDB over the MySQL protocol"},
	"uuid_v7": {"", "a new time-ordered UUID (version 7)"},
}

// Functions returns all functions that are known, sorted by name.
func Functions() []FunctionInfo {
	var list []FunctionInfo
	for _, def := range builtin.Functions() {
		f := FunctionInfo{Name: strings.ToUpper(def.Name), Use: LiveSafe}
		if def.Session && !isFixedWhileLive(def.Name) {
			f.Use = Allowed
		}
		if doc, ok := own[def.Name]; ok {
			f.Own, f.Args, f.About = true, doc[0], doc[1]
		}
		list = append(list, f)
	}
	for _, name := range bind.RowFunctions() {
		doc, isOwn := own[name]
		list = append(list, FunctionInfo{Name: strings.ToUpper(name), Use: Allowed, Aggregate: true,
			Own: isOwn, Args: doc[0], About: doc[1]})
	}
	for _, name := range bind.RefusedFunctions() {
		list = append(list, FunctionInfo{Name: strings.ToUpper(name), Use: Refused})
	}
	slices.SortFunc(list, func(a, b FunctionInfo) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// isFixedWhileLive reports whether a function returns the current user or group, which do not
// change during a live query.
func isFixedWhileLive(name string) bool {
	return name == "current_user" || name == "current_user_id" || name == builtin.CurrentGroup
}
