package store

// sweep lets a cursor reach the next range in a few steps instead of a seek, which costs ten
// times as much. A join often asks for short ranges in ascending order.
//
// While a sweep is active, the iterator is bounded only by the cursor's prefix, and the cursor
// checks for the end of the range itself. All keys that the iterator has left are below hi.
//
// An iterator may have to skip many deleted keys to find the one after a range. A cursor that has
// once gone backwards never sweeps again, so it skips none of them twice.
type sweep struct {
	hi      []byte // of the last range, with the prefix
	ranges  int    // so far
	stopped bool
	active  bool

	ahead, ended       bool // the iterator is on a key that was not returned; it has no more
	backoff, seeksLeft int
}

const (
	sweepAfter      = 4 // ranges
	maxSweepSteps   = 6
	maxSweepBackoff = 64
)

// continues records that the cursor moves to r, and reports whether r is read by sweeping.
func (s *sweep) continues(r Range, prefix int) bool {
	s.stopped = s.stopped || r.Reverse || string(r.Lo) >= string(r.Hi) ||
		s.ranges > 0 && string(r.Lo) < string(s.hi[prefix:])
	s.ranges++
	return !s.stopped && s.ranges > sweepAfter
}

// stepTo reports whether it gets to the first key from lo on in a few steps. After a failure, it
// does not try for a number of ranges that doubles each time.
func (s *sweep) stepTo(it Iterator, lo []byte) bool {
	for steps := 0; !s.ended && (!s.ahead || string(it.Key()) < string(lo)); steps++ {
		if s.seeksLeft > 0 {
			s.seeksLeft--
			return false
		}
		if steps == maxSweepSteps {
			s.backoff = min(2*s.backoff+1, maxSweepBackoff)
			s.seeksLeft = s.backoff - 1
			return false
		}
		s.step(it)
	}
	s.backoff = 0
	return true
}

func (s *sweep) step(it Iterator) {
	s.ahead = it.Next()
	s.ended = !s.ahead
}

func (s *sweep) next(it Iterator) bool {
	if !s.ahead && !s.ended {
		s.step(it)
	}
	if !s.ahead || string(it.Key()) >= string(s.hi) {
		return false
	}
	s.ahead = false
	return true
}
