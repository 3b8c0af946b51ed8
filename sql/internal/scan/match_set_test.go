package scan

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestMatches_agreeWithMap(t *testing.T) {
	var m matches
	want, r := map[string]int32{}, rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		key := strconv.Itoa(r.IntN(8000))
		position, known := want[key]
		if found := m.find([]byte(key)); (found != nil) != known || known && found != &m.rows[position] {
			t.Fatalf("find(%s) = %v, but known is %t", key, found, known)
		}
		row, added := m.insert([]byte(key))
		if added == known || known && row != position || string(m.key(row)) != key {
			t.Fatalf("insert(%s) = %d, %t with the key %s", key, row, added, m.key(row))
		}
		want[key] = row
	}
}
