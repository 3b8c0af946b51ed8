// Package oracle generates random schemas, rows and statements. Its tests run them on KalamDB
// and on MySQL 8.4 and compare the results. They also compare each query with itself: without
// indexes, split by a predicate into its true, false and NULL parts, and as a live query.
//
// Every statement is well typed and has exactly one correct result. Tables are tiny and their
// values collide, so that joins match and groups have several rows. The file differences.go
// lists where KalamDB differs from MySQL on purpose, and how each case is handled.
//
// The writes of ill_typed.go are the exception: both databases must refuse the same ones.
//
// To debug the engine, collect many differences. They are shrunk and grouped by kind:
//
//	KALAM_MYSQLD=/path/to/mysqld go test ./tests/sql/oracle -run _packages -v \
//		-statements 50000 -differences 500
//
// KALAM_SEED selects the seed, and -round repeats the one round that a report names.
package oracle
