package apply_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

func unchanged(since clock.Seq, spans ...readset.Span) *command.Command {
	return writes(command.Write{Table: tableID, Schema: 1, Op: command.Unchanged, User: "u",
		Expect: since, Payload: readset.Condition{Keys: spans}.Append(nil)})
}

func (x *indexed) validate(c *command.Command, own command.Tx) apply.Outcome {
	x.t.Helper()
	v := x.db.View()
	defer v.Release()
	out, err := x.m.ValidateReads(v, c, own)
	x.must(err)
	return out
}

// A condition fails exactly if a row in its span was written, wherever the batches end, and also if
// the write is only prepared.
func TestUnchanged_matchesAModel(t *testing.T) {
	x := newIndexed(t)
	type stored struct {
		letter string
		seq    clock.Seq
	}
	rows, verdicts := map[string]stored{}, map[bool]int{}
	last := clock.Seq(1)
	entry := func(letter string) []row.Entry { return []row.Entry{{Index: plain, Columns: []byte(letter)}} }
	letter := func() string { return string(rune('a' + x.r.IntN(6))) }
	for round := range 2000 {
		before, since := maps.Clone(rows), last
		span := readset.Span{Lo: []byte(letter())}
		if x.r.IntN(4) > 0 {
			span.Hi = []byte{span.Lo[0] + 1}
		}
		inSpan := func(pk string, r stored) bool { return span.Contains([]byte(pk)) }
		if x.r.IntN(2) == 0 {
			span.Index = plain
			inSpan = func(_ string, r stored) bool { return r.seq != 0 && span.Contains([]byte(r.letter)) }
			for pk, r := range rows {
				if inSpan(pk, r) {
					span.Entries++
				}
			}
		}
		var cs []*command.Command
		want := false
		for _, i := range x.r.Perm(6)[:x.r.IntN(3)] {
			pk := string(rune('a' + i))
			last++
			old, next := before[pk], stored{letter(), last}
			w := put(row.Update, pk, old.seq)
			switch {
			case old.seq == 0:
				w.Op, w.Add = row.Insert, entry(next.letter)
			case x.r.IntN(3) == 0:
				w.Op, w.Remove, next = row.Delete, entry(old.letter), stored{}
			case old.letter != next.letter:
				w.Remove, w.Add = entry(old.letter), entry(next.letter)
			}
			rows[pk], want = next, want || inSpan(pk, old) || inSpan(pk, next)
			c := writes(w)
			c.Clock = last
			cs = append(cs, c)
		}
		condition := unchanged(since, span)
		verdicts[want]++
		check := func(how string, out apply.Outcome) {
			t.Helper()
			if got := out.Err != nil; got != want {
				t.Fatalf("round %d, %s: %+v gives %v; rows %v became %v", round, how, span, out.Err, before, rows)
			}
		}
		if len(cs) == 1 && round%3 == 0 {
			tx := txAt(last)
			x.must(x.prepare(tx, cs[0]).Err)
			check("prepared", x.commit(condition)[0])
			check("prepared, in a view", x.validate(condition, command.Tx{}))
			x.must(x.validate(condition, tx).Err)
			last = x.resolve(tx, true).Seq
			if pk := string(cs[0].Writes[0].PK); rows[pk].seq != 0 {
				rows[pk] = stored{rows[pk].letter, last}
			}
			cs = nil
		}
		split := x.r.IntN(len(cs) + 1)
		outs := append(x.commit(cs[:split]...), x.commit(append(cs[split:], condition)...)...)
		for _, out := range outs[:len(cs)] {
			x.must(out.Err)
		}
		check(fmt.Sprintf("%d writes in the open batch", len(cs)-split), outs[len(cs)])
		check("in a view", x.validate(condition, command.Tx{}))
	}
	if verdicts[true] < 100 || verdicts[false] < 100 {
		t.Errorf("verdicts: %v", verdicts)
	}
}

func TestUnchanged_failsWithoutItsHistory(t *testing.T) {
	x := newIndexed(t)
	first := x.commit(writes(put(row.Insert, "a", 0)))[0].Seq
	second := x.commit(writes(put(row.Update, "a", first)))[0].Seq
	x.must(x.commit(&command.Command{Shard: shard,
		Trim: &command.Trim{Table: tableID, Below: second + 1, Limit: 100}})[0].Err)
	if outs := x.commit(unchanged(first), unchanged(second)); outs[0].Err == nil || outs[1].Err != nil {
		t.Errorf("%+v", outs)
	}
}

func TestUnchanged_boundsItsWork(t *testing.T) {
	x := newIndexed(t)
	others := writes()
	for i := range 1000 {
		others.Writes = append(others.Writes, put(row.Insert, fmt.Sprint("other", i), 0))
	}
	x.must(x.commit(others)[0].Err)
	one := unchanged(0, readset.Span{Lo: []byte("a"), Hi: []byte("b")}).Writes
	outs := x.commit(writes(slices.Repeat(one, 100)...), writes(slices.Repeat(one, 101)...))
	if outs[0].Err != nil || outs[1].Err == nil {
		t.Errorf("%+v", outs)
	}
}

func TestUnchanged_largeConditionsHaveAnAllowance(t *testing.T) {
	x := newIndexed(t)
	const entries = 1999 // with the one change, a condition examines 2,000 keys
	fill := writes()
	for i := range entries {
		w := put(row.Insert, fmt.Sprint(i), 0)
		w.Add = []row.Entry{{Index: plain, Columns: []byte("a")}}
		fill.Writes = append(fill.Writes, w)
	}
	one := unchanged(x.commit(fill)[0].Seq)
	x.must(x.commit(writes(put(row.Insert, "other", 0)))[0].Err)
	for large, most := range map[bool]int{false: 50, true: 175} {
		one.Writes[0].Payload = readset.Condition{Large: large,
			Keys: readset.Keys{{Index: plain, Lo: []byte("a"), Entries: entries}}}.Append(nil)
		if err := command.Release04.Allow(one); (err != nil) != large {
			t.Errorf("large is %t, and release 0.4 gives %v", large, err)
		}
		outs := x.commit(writes(slices.Repeat(one.Writes, most)...), writes(slices.Repeat(one.Writes, most+1)...))
		if outs[0].Err != nil || outs[1].Err == nil {
			t.Errorf("large is %t: %+v", large, outs)
		}
	}
}
