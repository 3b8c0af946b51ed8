// Package foreign checks that other programs can read KalamDB's files. It holds tests only.
package foreign
