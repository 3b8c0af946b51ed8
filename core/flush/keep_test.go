package flush

import (
	"math/rand/v2"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// In the package itself, to compare the single pass with the definition for many orders and sizes.
func TestSurplusCounter_MatchesTheDefinition(t *testing.T) {
	payload := make([]byte, minKeepBytes/4)
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := surplusCounter{rule: rule{KeepRows: random.IntN(20)}}
		records := make([]row.Record, random.IntN(60))
		for i := len(records) - 1; i >= 0; i-- {
			records[i] = row.Record{Seq: clock.Seq(1 + random.IntN(100)), Payload: payload[:random.IntN(len(payload))]}
			c.add([]byte{byte(i)}, &records[i])
		}
		fits := func(newer func(int) bool) bool {
			rows, size := 0, 0
			for j, r := range records {
				if newer(j) {
					rows, size = rows+1, size+len(r.Payload)
				}
			}
			return rows <= c.rule.KeepRows && size <= minKeepBytes
		}
		surplus := 0
		for i, r := range records {
			want := fits(func(j int) bool { return j >= i }) || fits(func(j int) bool { return records[j].Seq >= r.Seq })
			if c.keeps([]byte{byte(i)}, r.Seq) != want {
				t.Fatalf("seed %d: row %d should be kept: %v", seed, i, want)
			}
			if !want {
				surplus++
			}
		}
		if c.rows != surplus {
			t.Fatalf("seed %d: counted %d rows, want %d", seed, c.rows, surplus)
		}
	}
}
