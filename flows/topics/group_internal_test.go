package topics

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// model is what has become of the messages of a partition, beside what the group knows.
type model struct {
	t     *testing.T
	r     *rand.Rand
	g     *group
	now   time.Time
	keys  []uint64 // of the messages, by offset
	done  []int    // how often each was worked off
	acked []bool

	hiddenUntil map[int64]time.Time // by offset
	slow        bool                // consumers also use VISIBILITY, EXTEND and NACK
}

// worker is a consumer. One that remembers goes on where it was, and acknowledges the highest offset
// that it has worked off, as the clients of the public KalamDB do. Others acknowledge each answer.
type worker struct {
	remembers bool
	next      int64 // -1 after a crash
	highest   int64
	late      []int64 // what is to be acknowledged later
}

const hidden = time.Minute

func (m *model) poll(w *worker) {
	limit := 1 + m.r.IntN(8)
	until := m.now.Add(hidden)
	if m.slow {
		until = m.later()
	}
	given, _ := m.g.give(m.now, until, w.next, limit, 1<<30)
	for len(given) == 0 && m.g.next < int64(len(m.keys)) {
		for range limit {
			if m.g.next < int64(len(m.keys)) {
				m.g.look(m.g.next, m.keys[m.g.next], 1)
			}
		}
		given, _ = m.g.give(m.now, until, w.next, limit, 1<<30)
	}
	if len(given) == 0 {
		w.next = m.g.resting(w.next)
		return
	}
	if !w.remembers {
		w.highest = -1
	}
	failed := make(map[uint64]bool) // rows whose later messages have to be given back too
	for i := range given {
		if m.now.Before(m.hiddenUntil[given[i].offset]) {
			m.t.Fatalf("message %d is delivered while it is hidden", given[i].offset)
		}
		m.hiddenUntil[given[i].offset] = until
	}
	for i := range given {
		if m.r.IntN(30) == 0 { // it crashes
			*w = worker{remembers: w.remembers, next: -1, highest: -1}
			return
		}
		if m.slow && (failed[given[i].key] || m.r.IntN(8) == 0) {
			failed[given[i].key] = true
			m.nack(given[i].offset)
			continue
		}
		m.work(w, given[i].offset)
	}
	if w.next = -1; w.remembers {
		w.next = given[len(given)-1].offset + 1
	}
	switch {
	case w.highest < 0:
	case m.r.IntN(4) == 0 && !w.remembers:
		w.late = append(w.late, w.highest)
	case !w.remembers || m.r.IntN(4) == 0:
		m.ack(w.highest)
	}
}

// work has a consumer do a message. What came before it to the same row must have been done.
func (m *model) work(w *worker, offset int64) {
	for o, key := range m.keys[:offset] {
		if key == m.keys[offset] && m.done[o] == 0 {
			m.t.Fatalf("message %d is done before %d, which is of the same row", offset, o)
		}
	}
	m.done[offset]++
	w.highest = max(w.highest, offset)
}

func (m *model) ack(offset int64) {
	done, ok := m.g.ack(offset)
	if !ok {
		m.t.Fatalf("offset %d can't be acknowledged", offset)
	}
	for i := range done {
		if o := done[i].offset; m.done[o] == 0 || m.acked[o] {
			m.t.Fatalf("acknowledging %d takes %d for done", offset, o)
		}
		m.acked[done[i].offset] = true
	}
	m.reload()
}

func (m *model) later() time.Time { return m.now.Add(time.Duration(m.r.IntN(4)) * hidden) }

// nack gives a message back, unless it is not in flight.
func (m *model) nack(offset int64) {
	if it, err := (&deferral{Offset: offset}).find(m.g); err == nil {
		m.hiddenUntil[offset] = m.later()
		m.g.nack(it, m.hiddenUntil[offset])
		m.reload()
	}
}

// extend hides a message for longer, unless it is not in flight.
func (m *model) extend(offset int64) {
	if it, err := (&deferral{Offset: offset}).find(m.g); err == nil && !m.g.nacked(it) {
		if until := m.later(); m.g.extend(it, until) {
			m.hiddenUntil[offset] = until
		}
		m.reload()
	}
}

// reset moves the group to an offset. Its consumers restart, as the manual advises.
func (m *model) reset(to int, workers []*worker) {
	m.g.reset(int64(to))
	clear(m.hiddenUntil)
	for o := range m.keys {
		if m.done[o], m.acked[o] = 0, o < to; o < to {
			m.done[o] = 1
		}
	}
	for _, w := range workers {
		*w = worker{remembers: w.remembers, next: -1, highest: -1}
	}
}

// disturb sends an EXTEND or a NACK that is arbitrarily late, or resets the group.
func (m *model) disturb(workers []*worker) {
	offset := max(m.g.next-m.r.Int64N(20), 0)
	switch n := m.r.IntN(200); {
	case n == 0:
		m.reset(m.r.IntN(len(m.keys)+1), workers)
	case n < 20:
		m.nack(offset)
	case n < 50:
		m.extend(offset)
	}
	unacked := 0
	for _, acked := range m.acked {
		if !acked {
			unacked++
		}
	}
	if got, _ := m.g.backlog(0, int64(len(m.keys))); got != int64(unacked) {
		m.t.Fatalf("the backlog is %d, want %d", got, unacked)
	}
}

func (m *model) reload() {
	m.g = groupOf(m.g.doc(m.now)) // as another node reads it
	for i := range m.g.items {
		m.g.items[i].key = m.keys[m.g.items[i].offset]
	}
}

// TestGroup_model has consumers share a partition, crash, be slow and acknowledge late. Each message
// is done at least once, those of one row in their order, and none is delivered while it is hidden.
func TestGroup_model(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	for run := range uint64(450) {
		m := &model{t: t, r: rand.New(rand.NewPCG(seed, run)), g: new(group), now: time.Unix(0, 0),
			hiddenUntil: make(map[int64]time.Time), slow: run >= 300}
		workers := make([]*worker, 1+m.r.IntN(4))
		for i := range workers {
			workers[i] = &worker{remembers: m.r.IntN(2) == 0, next: -1, highest: -1}
		}
		rows := uint64(1 + m.r.IntN(20))
		for range 200 {
			for range m.r.IntN(3) {
				m.keys = append(m.keys, m.r.Uint64N(rows))
				m.done, m.acked = append(m.done, 0), append(m.acked, false)
			}
			if m.r.IntN(20) == 0 {
				m.now = m.now.Add(hidden)
			}
			if m.slow {
				m.disturb(workers)
			}
			w := workers[m.r.IntN(len(workers))]
			if m.poll(w); len(w.late) > 0 && m.r.IntN(3) == 0 {
				m.ack(w.late[0])
				w.late = w.late[1:]
			}
		}
		last := &worker{next: -1, highest: -1}
		for tries := 0; slices.Contains(m.acked, false); tries++ {
			if m.now = m.now.Add(hidden); tries > 10*len(m.keys) {
				t.Fatalf("run %d: some of %d messages never come", run, len(m.keys))
			}
			m.poll(last)
		}
		if len(m.g.items) > 0 || len(m.g.claims) > 0 || m.g.acked() != int64(len(m.keys))-1 {
			t.Fatalf("run %d: the group keeps %+v", run, m.g)
		}
	}
}

// TestGroup_dead gives a message up that nobody acknowledges, and goes on with what follows.
func TestGroup_dead(t *testing.T) {
	t.Parallel()
	g, now := new(group), time.Unix(0, 0)
	for o := range int64(3) {
		g.look(o, uint64(o)%2, 1)
	}
	next := func() (offsets []int64, dead int) {
		given, gone := g.give(now, now.Add(hidden), -1, 10, 2)
		for i := range given {
			offsets = append(offsets, given[i].offset)
		}
		now = now.Add(hidden)
		return offsets, len(gone)
	}
	for range 2 {
		if got, dead := next(); !slices.Equal(got, []int64{0, 1, 2}) || dead > 0 {
			t.Fatalf("got %v, %d dead", got, dead)
		}
	}
	if got, dead := next(); len(got) > 0 || dead != 3 || g.acked() != 2 {
		t.Fatalf("got %v, %d dead", got, dead)
	}
	g.restore(1, 1)
	if got, _ := next(); !slices.Equal(got, []int64{1}) {
		t.Fatalf("got %v again", got)
	}
	if done, ok := g.ack(1); !ok || len(done) != 1 || !done[0].letter {
		t.Fatalf("acknowledged %+v, %v", done, ok)
	}
}
