package raft

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/logger"
)

// dragonboat has one logger for the whole process. Most of its output is of no use
// to an operator, so we log its messages one level lower: info as debug, and so on.
var (
	libraryLogger atomic.Pointer[libraryLog]
	setFactory    sync.Once
)

const repeatInterval = 5 * time.Minute

type libraryLog struct {
	*slog.Logger
	logged sync.Map // format string -> time.Time of its last use; formats are few
}

// useLogger directs dragonboat's output to l. The last call in the process wins.
func useLogger(l *slog.Logger) {
	libraryLogger.Store(&libraryLog{Logger: l})
	setFactory.Do(func() {
		logger.SetLoggerFactory(func(name string) logger.ILogger { return raftLogger(name) })
	})
}

type raftLogger string

// SetLevel does nothing, because the slog.Logger filters by level.
func (raftLogger) SetLevel(logger.LogLevel) {}

// Debugf discards dragonboat's debug messages, which are too many.
func (raftLogger) Debugf(string, ...any) {}

func (r raftLogger) Infof(format string, args ...any) {
	libraryLogger.Load().Debug(library, r.about(), text, lazyMessage{format, args})
}

func (r raftLogger) Warningf(format string, args ...any) {
	// The "raft" logger warns of routine events, such as each step of an election, so demote them.
	if r == "raft" {
		r.Infof(format, args...)
		return
	}
	r.limited(libraryLogger.Load().Info, format, args)
}

func (r raftLogger) Errorf(format string, args ...any) {
	r.limited(libraryLogger.Load().Warn, format, args)
}

// limited calls log at most once per format and repeatInterval, and logs the repetitions
// at the debug level. In an outage, dragonboat repeats itself for every shard and attempt.
func (r raftLogger) limited(log func(string, ...any), format string, args []any) {
	logged, now := &libraryLogger.Load().logged, time.Now()
	last, repeated := logged.LoadOrStore(format, now)
	if repeated &&
		(now.Sub(last.(time.Time)) < repeatInterval || !logged.CompareAndSwap(format, last, now)) {
		r.Infof(format, args...)
		return
	}
	log(library, r.about(), text, lazyMessage{format, args})
}

// Panicf logs the message and panics, as dragonboat expects after a fatal error. After an error of
// the disk, it blocks instead; see logDisk.
func (r raftLogger) Panicf(format string, args ...any) {
	haltOnFileError(args)
	libraryLogger.Load().Error(library, r.about(), text, lazyMessage{format, args})
	panic(fmt.Sprintf(format, args...))
}

const (
	library = "Raft library message"
	text    = "text"
)

func (r raftLogger) about() slog.Attr { return slog.String("package", string(r)) }

// lazyMessage is a message that is formatted only if it is logged.
type lazyMessage struct {
	format string
	args   []any
}

func (m lazyMessage) LogValue() slog.Value {
	return slog.StringValue(fmt.Sprintf(m.format, m.args...))
}
