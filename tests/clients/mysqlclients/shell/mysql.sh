#!/bin/sh
# Uses the mysql shell in batch mode.
set -eu
. ./connect.sh

sql < ../schema/up.sql
sql < rows.sql
sql < read.sql | diff -u expected.txt -
sql -e status > /dev/null
fails 'ERROR 1452 (23000)' "INSERT INTO messages (chat_id, body) VALUES (99, 'orphan')"
fails 'ERROR 1062 (23000)' "INSERT INTO chats (title) VALUES ('first')"
fails 'ERROR 1146 (42S02)' "SELECT * FROM missing"
sql --safe-updates -e 'DELETE FROM messages' 2>&1 | grep -q 'ERROR 1175 (HY000)'
sql --safe-updates -e 'DELETE FROM chats WHERE id = 99'
equal 0 "DELETE FROM chats WHERE id = 1; SELECT COUNT(*) FROM messages"

sql -e 'DROP VIEW chat_sizes'
sql < ../schema/down.sql
equal '' 'SHOW TABLES'
