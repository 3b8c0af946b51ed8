package failpoint

import (
	"os"
	"strings"
	"sync"
	"time"
)

// StepVariable names a control file with a duration, such as -8h. The wall clock of the engine is
// off by that much, while its monotonic clock is not. A missing file means no step.
const StepVariable = "FAILPOINT_STEP"

var (
	stepFile = getenv(StepVariable)
	step     struct {
		sync.Mutex
		size   time.Duration
		readAt time.Time
	}
)

// Stepped returns a reading of the clock with the step of StepVariable.
func Stepped(now time.Time) time.Time {
	if stepFile == "" {
		return now
	}
	step.Lock()
	defer step.Unlock()
	if time.Since(step.readAt) > 20*time.Millisecond {
		text, _ := os.ReadFile(stepFile) // a missing or empty file gives 0
		step.size, _ = time.ParseDuration(strings.TrimSpace(string(text)))
		step.readAt = time.Now()
	}
	if step.size == 0 {
		return now
	}
	return now.Round(0).Add(step.size)
}
