# Functions for mysql.sh and mysqldump.sh.
export MYSQL_PWD="$DB_PASSWORD"

sql() {
    mysql --no-defaults -h "$DB_HOST" -P "$DB_PORT" -u "$DB_USER" --default-character-set=utf8mb4 \
        --skip-column-names --binary-as-hex "$@" "$DB_NAME"
}

# equal OUTPUT SQL
equal() {
    got=$(sql -e "$2")
    [ "$got" = "$1" ] || { echo "$2: got '$got', want '$1'"; exit 1; }
}

# fails ERROR SQL
fails() {
    got=$(sql -e "$2" 2>&1) || true
    case $got in
    *"$1"*) ;;
    *) echo "$2: got '$got', want $1"; exit 1 ;;
    esac
}
