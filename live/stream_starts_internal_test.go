package live

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
)

// What a shard has no room to remember is taken to concern everybody.
func TestStartList(t *testing.T) {
	var l startList
	a, b := feedKey{user: "a"}, feedKey{user: "b"}
	l.add(streamStart{a, 10, 5})
	l.add(streamStart{a, 10, 7})
	l.add(streamStart{a, 20, 15})
	for _, c := range []struct {
		feed         feedKey
		cursor, want clock.Seq
	}{{a, 9, 0}, {a, 10, 7}, {a, 19, 7}, {a, 20, 15}, {b, 20, 0}} {
		if got := l.missingBelow(c.feed, c.cursor); got != c.want {
			t.Errorf("%q at %d may lack what is before %d, want %d", c.feed.user, c.cursor, got, c.want)
		}
	}
	for i := range clock.Seq(10 * maxStarts) {
		l.add(streamStart{b, 100 + i, 50 + i})
	}
	if len(l.list) > maxStarts {
		t.Errorf("%d are remembered", len(l.list))
	}
	if got := l.missingBelow(a, 20); got < 15 {
		t.Errorf("it is forgotten that rows before 15 may be lacking: %d", got)
	}
	if got := l.missingBelow(a, 9); got != 0 {
		t.Errorf("who was told less than anybody who began may lack what is before %d", got)
	}
}
