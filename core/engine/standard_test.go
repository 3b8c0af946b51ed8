package engine_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

func TestEngine_InformationSchema(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Run(root, "CREATE SHARED TABLE chat.secrets (id INT PRIMARY KEY) WITH (ACCESS = 'private')")
	b.Run(root, "CREATE TABLE chat.types (id BIGINT PRIMARY KEY, name VARCHAR(20) NOT NULL DEFAULT 'x', "+
		"price DECIMAL(9,2), few TINYINT UNSIGNED UNIQUE, body TEXT)")
	tables := "SELECT TABLE_NAME, table_type FROM information_schema.tables " +
		"WHERE table_schema = 'chat' ORDER BY 1"
	b.Want(alice, "messages BASE TABLE\ntypes BASE TABLE", tables)
	b.Want(root, "messages BASE TABLE\nsecrets BASE TABLE\ntypes BASE TABLE", tables)
	b.Want(alice, "id 1  NO bigint  19 0 bigint PRI\nname 2 x NO varchar 20   varchar(20) \n"+
		"price 3  YES decimal  9 2 decimal(9,2) \nfew 4  YES tinyint  3 0 tinyint unsigned UNI\n"+
		"body 5  YES text    text ", "SELECT column_name, ordinal_position, column_default, is_nullable, "+
		"data_type, character_maximum_length, numeric_precision, numeric_scale, column_type, column_key "+
		"FROM INFORMATION_SCHEMA.COLUMNS c WHERE c.table_schema = 'chat' AND c.table_name = 'types' "+
		"ORDER BY ordinal_position")
	b.Fails(alice, fault.Unsupported, "SELECT * FROM information_schema.plugins")
	b.Fails(alice, fault.PermissionDenied, "DELETE FROM information_schema.tables")
}

func TestEngine_WhatOfficialToolsSend(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Want(alice, "alice alice", "SELECT CURRENT_USER(), CURRENT_USER")
	b.Want(root, "bob", "EXECUTE AS 'bob' (SELECT CURRENT_USER())")
	if v := b.Rows(alice, "SELECT VERSION()"); !strings.Contains(v, "KalamDB") {
		t.Errorf("VERSION() = %s", v)
	}
	b.Want(alice, "1", "SET search_path TO chat; SELECT COUNT(*) + 1 FROM messages")
	b.Run(root, "CREATE NAMESPACE other; CREATE TABLE other.things (id INT PRIMARY KEY)")
	for sql, others := range map[string]bool{"SHOW TABLES IN NAMESPACE chat": false, "SHOW TABLES": true} {
		got := b.Rows(alice, sql)
		if !strings.Contains(got, "messages") || strings.Contains(got, "things") != others ||
			strings.Contains(got, "audit_log") {
			t.Errorf("%s: %s", sql, got)
		}
	}
}
