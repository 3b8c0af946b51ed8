// Command collations writes the tables of sql/internal/collation from the weights that MySQL 8.4
// reports for each character. The tables are a stored format, so it only documents their origin:
//
//	KALAM_MYSQLD=... go run ./tests/tools/collations sql/internal/collation/tables
package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"unicode"

	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

var sources = map[string]string{"general": "utf8mb4_general_ci", "uca400": "utf8mb4_unicode_ci",
	"uca520": "utf8mb4_unicode_520_ci", "uca900": "utf8mb4_0900_as_ci"}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: collations FOLDER")
	}
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, dir string) (err error) {
	server, err := mariadb.StartMySQL(ctx, nil, []string{"--cte-max-recursion-depth=2000000"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	db, err := server.Open("mysql?charset=utf8mb4")
	if err != nil {
		return err
	}
	defer db.Close()
	for name, collation := range sources {
		weights, err := readWeights(ctx, db, name, collation)
		if err != nil {
			return fmt.Errorf("read %s: %w", collation, err)
		}
		if err := writeRuns(filepath.Join(dir, name+".gz"), weights); err != nil {
			return err
		}
	}
	return nil
}

// readWeights returns the weights of each code point.
func readWeights(ctx context.Context, db *sql.DB, name, collation string) ([][]uint32, error) {
	padding := 4 // characters without a weight, which make room for long expansions
	if name == "general" {
		padding = 0
	}
	rows, err := db.QueryContext(ctx, fmt.Sprintf(`WITH RECURSIVE g (c) AS
		(SELECT 0 UNION ALL SELECT c + 1 FROM g WHERE c < 0x10FFFF)
		SELECT c, WEIGHT_STRING(CONCAT(CONVERT(CHAR(c USING utf32) USING utf8mb4),
			REPEAT(CHAR(1 USING utf8mb4), %d)) COLLATE %s)
		FROM g WHERE c NOT BETWEEN 0xD800 AND 0xDFFF`, padding, collation))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	all := make([][]uint32, unicode.MaxRune+1)
	for rows.Next() {
		var c uint32
		var encoded []byte
		if err := rows.Scan(&c, &encoded); err != nil {
			return nil, err
		}
		switch {
		case name == "general" && c > 0xFFFF: // MySQL gives all of these one weight
			all[c] = []uint32{c}
		case name == "general":
			all[c] = []uint32{uint32(binary.BigEndian.Uint16(encoded))}
		case name == "uca400" && c > 0xFFFF: // likewise; they sort like unassigned characters
			all[c] = []uint32{0xFBC0<<15 + c}
		case name == "uca900" && c >= 0xFDD0 && c <= 0xFDD4:
			// Noncharacters stand for the five accents that occur only in ligatures.
			all[c] = []uint32{0x110 + c - 0xFDD0}
		default:
			all[c] = elements(encoded)
		}
	}
	return all, rows.Err()
}

// elements merges the two levels of a weight string into one list.
func elements(encoded []byte) (merged []uint32) {
	var primaries []uint32
	next := func() uint32 {
		w := binary.BigEndian.Uint16(encoded)
		encoded = encoded[2:]
		return uint32(w)
	}
	for len(encoded) > 0 {
		w := next()
		if w == 0 { // the accents follow
			break
		}
		if w == 0xFFFD {
			w <<= 15
		} else if w >= 0x8000 { // the first half of an implicit weight
			w = w<<15 | next()&0x7FFF
		}
		primaries = append(primaries, w)
	}
	for len(encoded) > 0 {
		w := next()
		if w == 0x20 { // a letter without an accent
			w, primaries = primaries[0], primaries[1:]
		}
		merged = append(merged, w)
	}
	return append(merged, primaries...)
}

// writeRuns writes a table in the format of docs/format/keys.md.
func writeRuns(path string, all [][]uint32) error {
	var text, packed bytes.Buffer
	for c, weights := range all {
		if c > 0 && continues(all[c-1], weights) {
			continue
		}
		fmt.Fprintf(&text, "%x", c)
		for _, w := range weights {
			fmt.Fprintf(&text, " %x", w)
		}
		text.WriteByte('\n')
	}
	w := gzip.NewWriter(&packed)
	_, err := w.Write(text.Bytes())
	if err = errors.Join(err, w.Close()); err != nil {
		return err
	}
	return os.WriteFile(path, packed.Bytes(), 0o644)
}

// continues reports whether next is previous with the last weight raised by one.
func continues(previous, next []uint32) bool {
	last := len(next) - 1
	return len(previous) == len(next) &&
		(last < 0 || slices.Equal(previous[:last], next[:last]) && previous[last]+1 == next[last])
}
