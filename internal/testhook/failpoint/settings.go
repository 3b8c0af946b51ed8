package failpoint

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// variable says where the process ends, clock by how much its clock is ahead, and growth
// by how many entries a log grows before it is cut. tickVariable sets a cluster's tick.
const (
	variable = "FAILPOINT"
	clock    = "FAILPOINT_CLOCK"
	growth   = "FAILPOINT_LOG"

	tickVariable = "FAILPOINT_TICK"
)

// LinkFlag is the linker's flag that makes a binary read the variables. A build tag would compile
// every package that depends on this one a second time.
const LinkFlag = "-X=github.com/kalamdb/kalamdb-go/internal/testhook/failpoint.enabled=yes"

var enabled string // set only by LinkFlag

func getenv(name string) string {
	if enabled == "" {
		return ""
	}
	return os.Getenv(name)
}

var (
	chosen, left = parse(getenv(variable))
	hits         atomic.Int64
	ahead        = parseDuration(clock)
	tick         = parseDuration(tickVariable)
	entries      = parseEntries(getenv(growth))
)

func parseEntries(s string) uint64 {
	if s == "" {
		return 0
	}
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s=%s: not a number of entries\n", growth, s)
		os.Exit(2)
	}
	return n
}

// LogEntries returns by how much a log grows before it is cut, 0 for what is usual.
func LogEntries() uint64 { return entries }

// Tick returns the unit of a cluster's timers, or 0 for the default.
func Tick() time.Duration { return tick }

func parseDuration(name string) time.Duration {
	s := getenv(name)
	if s == "" {
		return 0
	}
	d, err := time.ParseDuration(s)
	if err != nil || d < 0 {
		fmt.Fprintf(os.Stderr, "%s=%s: not a time such as 90s\n", name, s)
		os.Exit(2)
	}
	return d
}

// Now returns the time, as far ahead as was chosen.
func Now() time.Time { return time.Now().Add(ahead) }

// parse reads "point" or "point:n". A test that names no step must not pass as
// one that never comes to it.
func parse(s string) (p Point, n int64) {
	name, count, counted := strings.Cut(s, ":")
	n = 1
	if counted {
		var err error
		if n, err = strconv.ParseInt(count, 10, 64); err != nil || n < 1 {
			refuse(s)
		}
	}
	if name == "" {
		return "", 0
	}
	for _, p := range All() {
		if string(p) == name {
			return p, n
		}
	}
	refuse(s)
	return "", 0
}

func refuse(s string) {
	fmt.Fprintf(os.Stderr, "%s=%s: not a step, or not a step:number\n", variable, s)
	os.Exit(2)
}

// Here ends the process when it is at the chosen step for the chosen time.
func Here(p Point) {
	if p == chosen && hits.Add(1) == left {
		kill()
	}
}

func kill() {
	self, err := os.FindProcess(os.Getpid())
	if err == nil {
		err = self.Kill()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "failpoint:", err)
		os.Exit(2)
	}
	select {} // the signal may come after Kill returned
}
