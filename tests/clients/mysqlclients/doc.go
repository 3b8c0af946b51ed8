// Package mysqlclients runs unmodified MySQL drivers, ORMs and tools against a server.
//
// Each client has one small program in a subfolder. It connects, migrates a chat schema with
// foreign keys up and down, writes and reads every type that the client knows, nests a
// transaction, and reads the schema back. The programs don't know which server they use, and
// must pass on MySQL 8.4 too:
//
//	make mysql-clients                                     # against KalamDB
//	KALAM_MYSQLD=/path/to/mysqld make mysql-clients-oracle # against MySQL
//
// A program runs in a temporary copy of this folder. It finds its empty database in DB_HOST,
// DB_PORT, DB_USER, DB_PASSWORD and DB_NAME, or in DATABASE_URL, and fails by its exit code.
// The Makefile here installs the clients.
package mysqlclients
