package textstream

import "time"

// The pace of writes.
const (
	// A stream writes once in MinAppendGap, which gives readers 12.5 updates a second, or once in
	// its flow's stream_interval. With many streams the gap grows, so that together they make about
	// 5,000 writes a second.
	MinAppendGap       = 80 * time.Millisecond
	appendGapPerStream = 200 * time.Microsecond
	appendGapStep      = 20 * time.Millisecond // keeps the times fixed while streams come and go
	streamsPerGroup    = 16                    // larger bursts would delay other requests
)

// UntilNextAppend returns the time from a moment to a stream's next write. Streams write at fixed
// times, so that a late write does not lower their rate, and in groups, which share a sync of the
// log. The stream's number selects its group.
func UntilNextAppend(from time.Time, interval time.Duration, number, openStreams int64,
) time.Duration {
	forLoad := (time.Duration(openStreams) * appendGapPerStream).Truncate(appendGapStep)
	gap := max(MinAppendGap, interval, forLoad)
	groups := 1 + openStreams/streamsPerGroup
	from = from.Add(gap * time.Duration(number%groups) / time.Duration(groups))
	return gap - from.Sub(from.Truncate(gap))
}
