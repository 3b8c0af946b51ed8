#!/bin/sh
# Dumps a database with mysqldump, drops its tables and loads the dump.
set -eu
. ./connect.sh

dump() {
    mysqldump --no-defaults -h "$DB_HOST" -P "$DB_PORT" -u "$DB_USER" --skip-dump-date "$@" "$DB_NAME"
}

sql < ../schema/up.sql
sql < rows.sql
dump > locked.sql 2> warnings.txt
dump --single-transaction --routines --events --hex-blob > snapshot.sql 2>> warnings.txt
if grep -i error warnings.txt; then exit 1; fi

for file in locked.sql snapshot.sql; do
    sql -e 'DROP VIEW chat_sizes'
    sql < ../schema/down.sql
    equal '' 'SHOW TABLES'
    sql < $file
    sql < read.sql | diff -u expected.txt -
    equal 3 "INSERT INTO chats (title) VALUES ('Third'); SELECT LAST_INSERT_ID()"
    fails 'ERROR 1452 (23000)' "INSERT INTO messages (chat_id, body) VALUES (99, 'orphan')"
done

# A dump also replaces the tables that exist.
sql < locked.sql
sql < read.sql | diff -u expected.txt -

# A large table is dumped as INSERT statements of a megabyte each.
sql -e 'CREATE TABLE numbers (a INT, b INT, c INT, note VARCHAR(20), PRIMARY KEY (a, b))'
sql -e "INSERT INTO numbers WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 250)
    SELECT x.i, y.i, -x.i, IF(y.i % 2, NULL, 'even') FROM n x, n y"
dump > large.sql
sql < large.sql
equal '62500 -7843750 31250' "SELECT CONCAT_WS(' ', COUNT(*), SUM(c), COUNT(note)) FROM numbers"
