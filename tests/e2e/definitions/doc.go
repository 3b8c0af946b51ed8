// Package definitions tests every column type, column option, kind of index and constraint with
// every operation that copies a table's rows: flush, rewrite, restore, export, import, kalam open,
// CSV and erasure. Each operation ends in a comparison of the rows and in CHECK TABLE.
//
// A type or a field of ddl.Table that no fixture uses fails TestFixtures_coverDefinitions.
package definitions
