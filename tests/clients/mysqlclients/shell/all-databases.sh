#!/bin/sh
# Dumps a whole KalamDB server that has mysql.exact, and loads the dump. The user ana has a note.
set -eu
. ./connect.sh

sql -e "INSERT INTO notes (body) VALUES ('mine'); CREATE NAMESPACE plain; CREATE TABLE plain.t (id INT PRIMARY KEY)"
dump() {
    mysqldump --no-defaults -h "$DB_HOST" -P "$DB_PORT" -u "$DB_USER" --all-databases --routines --events "$@" \
        > all.sql 2> warnings.txt
}
if dump; then exit 1; fi
grep -q 'which this dump would lack' warnings.txt
dump --no-data
dump --init-command="SET SESSION kalam_user = '$DB_USER'"
if grep -i error warnings.txt; then exit 1; fi
[ "$(grep -c '^-- WARNING' all.sql)" = 1 ]

sql < all.sql 2>&1 | grep -q 'SET kalam_drop_all_owners = 1'
equal 2 'DROP NAMESPACE plain CASCADE; SELECT COUNT(*) FROM app.*.notes'
sql --init-command='SET kalam_drop_all_owners = 1' < all.sql
equal mine 'SELECT body FROM app.*.notes'
equal t 'SHOW TABLES FROM plain'
