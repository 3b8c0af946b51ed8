package main

import "strings"

const roomSize = 4

var chatSchema = []string{
	"CREATE NAMESPACE chat",
	"CREATE USER TABLE chat.messages (id BIGINT AUTO_INCREMENT PRIMARY KEY, sender TEXT, " +
		"text TEXT) WITH (AUTHOR = 'sender')",
	"CREATE USER TABLE chat.profiles (id INT PRIMARY KEY, name TEXT) WITH (READERS = 'users')",
	"CREATE SHARED TABLE chat.models (id INT PRIMARY KEY, name TEXT) WITH (ACCESS = 'public')",
	"INSERT INTO chat.models VALUES (1, 'small')",
	"CREATE PROCEDURE chat.say(words TEXT) DO (INSERT INTO chat.messages (text) VALUES (words))",
	"GRANT EXECUTE ON PROCEDURE chat.say TO writer",
}

var messageText = strings.Repeat("See you at the station at a quarter past nine. ", 2)

// operation is one request.
type operation struct {
	sql      string
	rows     int  // in its answer, unless it posts
	posts    bool // a message, which is its parameter, and which the room's members receive
	personal bool // it names no room
	stranger bool // its user has never been seen before
}

const lastMessages = "SELECT id, sender, text FROM chat.messages ORDER BY id DESC LIMIT 50"

var (
	postMessage  = operation{sql: "INSERT INTO chat.messages (text) VALUES ($1)", posts: true}
	readMessages = operation{sql: lastMessages, rows: 50}
	ping         = operation{sql: "SELECT 1", rows: 1}
)

// mixes are cycles of operations.
var mixes = map[string][]operation{
	"chat":     {postMessage, readMessages, readMessages},
	"insert":   {postMessage},
	"read":     {readMessages},
	"stale":    {{sql: "SET READ STALENESS '30s'; " + lastMessages, rows: 50}},
	"call":     {{sql: "CALL chat.say($1)", posts: true}},
	"profiles": {{sql: "SELECT _owner, name FROM chat.@members.profiles", rows: roomSize}},
	"shared":   {{sql: "SELECT name FROM chat.models WHERE id = 1", rows: 1, personal: true}},
	"groups":   {{sql: "SELECT id FROM system.groups", rows: 1, personal: true}},
	"accounts": {{sql: "SELECT 1", rows: 1, personal: true, stranger: true}},
}
