package cold

import (
	"maps"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

const (
	slowFailure = 4 * time.Second
	stallPause  = 2 * time.Second
)

// stalledFiles remembers the files whose reads have just timed out. One statement tries a file
// several times (ahead, in a batch and for one row), and must not wait that long each time. The
// zero value is ready for concurrent use.
type stalledFiles struct {
	mu    sync.Mutex
	files map[fileKey]stall // at most those that failed within one stallPause
}

type stall struct {
	err error
	at  time.Time
}

// try calls read, or returns the error of a slow failure that was less than stallPause ago.
func (s *stalledFiles) try(key fileKey, read func() error) error {
	s.mu.Lock()
	last := s.files[key]
	s.mu.Unlock()
	began := time.Now()
	if last.err != nil && began.Sub(last.at) < stallPause {
		return last.err
	}
	err := read()
	if err == nil || time.Since(began) < slowFailure || !fault.Is(err, fault.StorageUnavailable) {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files == nil {
		s.files = make(map[fileKey]stall)
	}
	maps.DeleteFunc(s.files, func(_ fileKey, f stall) bool { return time.Since(f.at) > stallPause })
	s.files[key] = stall{err, time.Now()}
	return err
}
