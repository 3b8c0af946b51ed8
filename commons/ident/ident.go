// Package ident defines KalamDB's identifiers as distinct types. Validate input once
// with a Parse function such as [ParseUserID]; code that receives a [UserID] can then
// use it as a key without checking it again.
//
// To build partition names and paths from identifiers, use package keyspace.
package ident

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// UserID is a user's id as issued by the identity provider, such as "alice@example.com"
// or "auth0|123". It is 1 to [MaxUserID] bytes of UTF-8 without control characters. Ids
// are compared byte by byte, so "Alice" and "alice" are different users.
type UserID string

// NamespaceID is the name of a namespace, such as "chat".
type NamespaceID string

// TableName is a table's name inside its namespace, such as "messages".
type TableName string

// TableID is the number assigned to a table when it is created. It is never reused, so
// a new table shares nothing with a dropped table of the same name.
type TableID uint32

// ColumnID identifies a column within its table. It is never reused.
type ColumnID uint32

// IndexID identifies a secondary index within its table. It is never reused.
type IndexID uint32

// SchemaVersion is the version of a table's schema. It starts at 1 and increases with
// each change.
type SchemaVersion uint32

// ShardID identifies a shard and its log. With N user shards, it is [SystemShard], 1 to
// N for the user shards, or N+1 for the shard of the shared tables.
type ShardID uint16

// SystemShard is the shard that holds the system tables.
const SystemShard ShardID = 0

// NodeID identifies a server in a cluster. It ranges from 1 to [MaxNode], and is never
// reused after the node has left.
type NodeID uint16

// SingleNode is the id of a standalone server, and of the first node of a cluster.
const SingleNode NodeID = 1

// MaxNode is the highest node id. It is limited because generated ids contain the node
// id.
const MaxNode NodeID = 1023

// LiveID identifies a live query. In a cluster, it includes the node that serves the
// query.
type LiveID string

// NewLiveID returns the id of a node's n-th live query. Pass node 0 for a standalone
// server.
func NewLiveID(node NodeID, n uint64) LiveID {
	if node == 0 {
		return LiveID(fmt.Sprintf("live-%d", n))
	}
	return LiveID(fmt.Sprintf("live-%d-%d", node, n))
}

// Node returns the node that the id includes, or 0 if it includes none.
func (id LiveID) Node() NodeID {
	rest, ok := strings.CutPrefix(string(id), "live-")
	node, _, has := strings.Cut(rest, "-")
	n, err := strconv.ParseUint(node, 10, 16)
	if !ok || !has || err != nil || NodeID(n) > MaxNode {
		return 0
	}
	return NodeID(n)
}

// QueryID identifies a running statement. In a cluster, it includes the node that runs
// the statement.
type QueryID string

const queryPrefix = "query-"

// NewQueryID returns the id of a node's n-th statement. Pass node 0 for a standalone
// server.
func NewQueryID(node NodeID, n int64) QueryID {
	if node == 0 {
		return QueryID(queryPrefix + strconv.FormatInt(n, 10))
	}
	return QueryID(fmt.Sprintf("%s%d-%d", queryPrefix, node, n))
}

// Node returns the node that the id includes, or 0 if it includes none.
func (id QueryID) Node() NodeID {
	node, _, has := strings.Cut(strings.TrimPrefix(string(id), queryPrefix), "-")
	n, err := strconv.ParseUint(node, 10, 16)
	if !has || err != nil || NodeID(n) > MaxNode {
		return 0
	}
	return NodeID(n)
}

// Number returns the n that was passed to [NewQueryID], or 0 if the id is malformed.
func (id QueryID) Number() int64 {
	n, err := strconv.ParseInt(string(id[strings.LastIndexByte(string(id), '-')+1:]), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// Maximum lengths of identifiers.
const (
	MaxUserID = 256 // in bytes
	MaxName   = 64  // in characters
)

// Role determines what a caller may do.
type Role string

// The roles, from least to most privileged. RoleSystem is internal and can't log in.
const (
	RoleMonitor Role = "monitor" // can read the server's metrics, but no data
	RoleUser    Role = "user"
	RoleService Role = "service"
	RoleDBA     Role = "dba"
	RoleSystem  Role = "system"
)

// ParseRole parses an account's role, ignoring case. It rejects "system".
func ParseRole(s string) (Role, error) {
	switch r := Role(strings.ToLower(s)); r {
	case RoleMonitor, RoleUser, RoleService, RoleDBA:
		return r, nil
	}
	return "", fault.New(fault.InvalidParameter,
		"unknown role %q; use user, service, dba or monitor", fault.Excerpt(s, maxExcerpt))
}

// ParseUserID validates a user id.
func ParseUserID(s string) (UserID, error) {
	id, err := parseOwner("user", s)
	return UserID(id), err
}

// parseOwner validates the id of a user or of a group, which what says. It returns a copy, because
// ids are kept in many places, and s may be a small part of a large request.
func parseOwner(what, s string) (string, error) {
	bad := func(why string) (string, error) {
		return "", fault.New(fault.InvalidParameter, "%s id %q %s",
			what, fault.Excerpt(s, maxExcerpt), why)
	}
	switch {
	case s == "":
		return bad("is empty")
	case len(s) > MaxUserID:
		return bad(fmt.Sprintf("is longer than %d bytes", MaxUserID))
	case !utf8.ValidString(s):
		return bad("is not valid UTF-8")
	case s == "." || s == "..":
		return bad("is not allowed because it is a relative path")
	case strings.TrimSpace(s) != s:
		return bad("must not begin or end with whitespace")
	}
	for _, r := range s {
		if unicode.IsControl(r) || r == utf8.RuneError || unicode.Is(unicode.Cf, r) {
			return bad("must not contain control or formatting characters")
		}
	}
	if reservedUsers[strings.ToLower(s)] {
		return bad("is reserved")
	}
	return strings.Clone(s), nil
}

// reservedUsers stand for something else where an id can stand, as in
// ns.user.table.
var reservedUsers = map[string]bool{
	"system": true, "user": true, "shared": true, "stream": true, "null": true,
}

// String returns the number in decimal.
func (t TableID) String() string { return strconv.FormatUint(uint64(t), 10) }

// String returns the number in decimal.
func (s ShardID) String() string { return strconv.FormatUint(uint64(s), 10) }

// maxExcerpt is the most bytes of user input that an error message quotes.
const maxExcerpt = 64
