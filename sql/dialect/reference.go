package dialect

import "maps"

// Wrappers describes the forms of EXECUTE, which run another statement for a
// user or in a group. Their Kind and Class are zero, because a parsed
// [Statement] has the kind of the statement inside the parentheses.
func Wrappers() []KindInfo {
	return []KindInfo{
		{Area: areaQuery, Text: "EXECUTE AS USER", Who: whoOwnRows,
			Form:    "EXECUTE AS [USER] 'id' [IN GROUP 'id'] (statement)",
			Example: "EXECUTE AS USER 'alice' (SELECT * FROM chat.messages)",
			Note: "Like the X-USER-ID header, it selects whose rows a plain table name refers to, " +
				"and applies that user's rights in groups. **It does not lower the caller's role.** " +
				"SHARED tables, tables named with another owner, and statements that are not about " +
				"one owner's rows are checked against the caller's role and have their full effect. " +
				"But TRUNCATE, DROP TABLE and DROP NAMESPACE are refused if other owners have rows."},
		{Area: areaGroup, Text: "EXECUTE IN GROUP", Who: whoMembers,
			Form:    "EXECUTE [AS [USER] 'id'] IN GROUP 'id' (statement)",
			Example: "EXECUTE IN GROUP 'room-42' (SELECT * FROM chat.messages)",
			Note: "It selects the group whose rows a plain table name refers to. **It does not " +
				"confine the statement to the group.** Statements that are not about one owner's " +
				"rows ignore the group and are checked against the caller's role. But TRUNCATE, " +
				"DROP TABLE and DROP NAMESPACE are refused if other owners have rows."},
	}
}

// TypeSynonyms returns the type names of other databases that CREATE TABLE
// accepts, each mapped to the name or alias of the type that it stands for.
// The caller may change the map.
func TypeSynonyms() map[string]string { return maps.Clone(sameTypes) }
