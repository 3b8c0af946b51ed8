package clock

import (
	"sync"
	"time"
)

// Clock is a hybrid logical clock: it issues sequence numbers that track the wall clock
// but never decrease. It is safe for concurrent use.
//
// If the numbers are more than five seconds ahead of the wall clock, because the wall
// clock was once wrong, the Clock continues from the last number at 90% of real speed.
// Data that expires by its sequence number therefore still expires, and a lead of one
// hour is gone after ten hours.
type Clock struct {
	wall func() time.Time

	mu    sync.Mutex
	last  Seq
	from  time.Time           // that the clock showed at since, when it ran ahead of the wall clock
	since time.Time           // by pace
	pace  func() time.Time    // see PaceBy
	ahead func(time.Duration) // see OnAhead
}

const (
	// stands is how far the clock may be ahead and wait for the wall clock: after a crash it
	// begins some seconds in the future.
	stands = 5 * time.Second
	// slower is the part of time by which a clock that is farther ahead is slower.
	slower = 10
)

// New returns a Clock that reads the time from wall and issues only numbers greater
// than floor. Pass the highest number that was used before a restart as floor.
func New(wall func() time.Time, floor Seq) *Clock {
	return &Clock{wall: wall, last: max(floor, 0), ahead: func(time.Duration) {}}
}

// OnAhead sets a function that is called with the Clock's lead whenever the Clock
// detects that the wall clock has fallen more than five seconds behind its numbers. f
// runs on the goroutine that called [Clock.Now] or [Clock.Time].
func (c *Clock) OnAhead(f func(time.Duration)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ahead = f
}

// PaceBy sets the clock that measures how much time passes while the Clock is ahead. By default it
// is the wall clock, whose steps count unless it has a monotonic reading. Call it before any use.
func (c *Clock) PaceBy(monotonic func() time.Time) { c.pace = monotonic }

// Now returns the next sequence number: the first number of the current millisecond, or
// the last number plus one if that is greater. If the wall clock stalls or jumps back,
// the counter keeps increasing and overflows into the milliseconds. The Clock stops at
// [MaxSeq], in the year 2298.
func (c *Clock) Now() Seq {
	_, next := c.read(true)
	return next
}

// Time returns the Clock's current time. Use it to compute the age of a sequence
// number.
func (c *Clock) Time() time.Time {
	at, _ := c.read(false)
	return at
}

// read returns the time, and gives out the next number if it is to.
func (c *Clock) read(give bool) (at time.Time, next Seq) {
	wall := c.wall()
	c.mu.Lock()
	told, ahead := c.ahead, time.Duration(0)
	at = c.paced(wall)
	if last := c.last.Time(); last.Sub(at) > stands {
		at, c.from, c.since, ahead = last, last, c.readPace(wall), last.Sub(wall)
	}
	if give {
		next = SeqAt(at)
		if next <= c.last && c.last < MaxSeq {
			next = c.last + 1
		}
		c.last = max(c.last, next)
		next = c.last
	}
	c.mu.Unlock()
	if ahead > 0 {
		told(ahead)
	}
	return at, next
}

// paced returns the time of the wall clock, or that of a clock that was ahead of it while that
// is later.
func (c *Clock) paced(wall time.Time) time.Time {
	if c.since.IsZero() {
		return wall
	}
	passed := c.readPace(wall).Sub(c.since) // by the monotonic clock, which nobody sets
	if at := c.from.Add(passed - passed/slower); at.After(wall) {
		return at
	}
	return wall
}

func (c *Clock) readPace(wall time.Time) time.Time {
	if c.pace == nil {
		return wall
	}
	return c.pace()
}

// Observe records a number that was issued by another node or read from a log, so that
// all later numbers are greater than s.
func (c *Clock) Observe(s Seq) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = max(c.last, s)
}

// Last returns the highest number that was issued or observed.
func (c *Clock) Last() Seq {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}
