// Package mysqlwire tests the MySQL protocol with go-sql-driver, against servers in the same
// process. The tests with raw packets are in server/internal/mysql.
package mysqlwire
