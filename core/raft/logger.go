package raft

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/logger"
)

// The library has one logger for the process. It says a lot that is of no use to who
// runs a server, so what it calls information is debugging here.
var (
	libraryLogger atomic.Pointer[libraryLog]
	setFactory    sync.Once
)

const repeatInterval = 5 * time.Minute

type libraryLog struct {
	*slog.Logger
	logged sync.Map // of time.Time, by format; formats are constants, so they are few
}

// useLogger sends what the library says to a logger, the last one that was given.
func useLogger(l *slog.Logger) {
	libraryLogger.Store(&libraryLog{Logger: l})
	setFactory.Do(func() {
		logger.SetLoggerFactory(func(name string) logger.ILogger { return raftLogger(name) })
	})
}

// raftLogger is the logger of one of the library's packages.
type raftLogger string

// SetLevel implements logger.ILogger: the level is the logger's.
func (raftLogger) SetLevel(logger.LogLevel) {}

// Debugf implements logger.ILogger: there is too much of it.
func (raftLogger) Debugf(string, ...any) {}

// Infof implements logger.ILogger.
func (r raftLogger) Infof(format string, args ...any) {
	libraryLogger.Load().Debug(library, r.about(), text, said{format, args})
}

// Warningf implements logger.ILogger.
func (r raftLogger) Warningf(format string, args ...any) {
	if r == "raft" { // each step of each election, and each retry that finds no leader
		r.Infof(format, args...)
		return
	}
	r.limited(libraryLogger.Load().Info, format, args)
}

// Errorf implements logger.ILogger.
func (r raftLogger) Errorf(format string, args ...any) {
	r.limited(libraryLogger.Load().Warn, format, args)
}

// limited logs one message of a kind in each repeatInterval, and the others at the debug level. In
// an outage, the library repeats itself for every shard and attempt.
func (r raftLogger) limited(log func(string, ...any), format string, args []any) {
	logged, now := &libraryLogger.Load().logged, time.Now()
	last, repeated := logged.LoadOrStore(format, now)
	if repeated &&
		(now.Sub(last.(time.Time)) < repeatInterval || !logged.CompareAndSwap(format, last, now)) {
		r.Infof(format, args...)
		return
	}
	log(library, r.about(), text, said{format, args})
}

// Panicf implements logger.ILogger: what the library can't go on with ends the process.
func (r raftLogger) Panicf(format string, args ...any) {
	libraryLogger.Load().Error(library, r.about(), text, said{format, args})
	panic(fmt.Sprintf(format, args...))
}

const (
	library = "Raft library message"
	text    = "text"
)

func (r raftLogger) about() slog.Attr { return slog.String("package", string(r)) }

// said is a message that is put together when it is logged.
type said struct {
	format string
	args   []any
}

// LogValue implements slog.LogValuer.
func (s said) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf(s.format, s.args...)) }
