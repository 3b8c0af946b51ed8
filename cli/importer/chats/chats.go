// Package chats brings exports of other chat services into the tables of examples/team-chat. Each
// conversation becomes a group of the user who imports it.
//
// An export is read twice, as a stream: first whole, so that one that does not read changes
// nothing, then to send it. Ids of messages follow from where and when they were written, and
// the table `imports` has the group of each conversation. So an import can be repeated, with a
// newer export as well, and adds what is new.
//
// The report counts everything that is not imported, from a message to a file of the archive.
//
// The package owns no goroutine. Memory holds the names of the files, and either one conversation
// of ChatGPT or the timestamps and edited messages of one Slack channel.
package chats

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/importer"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// The services whose exports are read.
const (
	ChatGPT importer.Format = "chatgpt"
	Slack   importer.Format = "slack"
)

// Options say where an export goes.
type Options struct {
	Client   *client.Client
	Table    string               // of messages, as namespace.table
	Progress func(importer.Stage) // is called now and then, by the goroutine of Import; may be nil
}

// Report is what an import did.
type Report struct {
	Rooms    int   // with messages in the export
	Messages int64 // that it brought into the table
	There    int64 // messages that were there already
	Differ   int64 // those of There whose text in the table is not the export's
	Left     []Left
	Took     time.Duration
}

// Left is what was left out of an export, and how often.
type Left struct {
	What string
	N    int64
}

// message is one message of another service.
type message struct {
	id     string // there, within its room
	twin   int    // the number of earlier messages in the room with the same id
	order  time.Time
	sent   time.Time
	by     string // "" for the user's own
	text   string
	edited bool
	thread *message // the id and order of the one below which it stands; nil for none
}

// visitor is told what an export has. Messages are of the room before them.
type visitor interface {
	// room begins a conversation with an id of its service.
	room(id, name string) error
	message(*message) error
	// left notes what is not imported.
	left(what string, n int64)
}

// Import brings an export into the tables. What it returns beside an error was done before that.
func (e *Export) Import(ctx context.Context, o Options) (Report, error) {
	start := time.Now()
	seen := &survey{ctx: ctx, o: &o}
	if err := e.each(seen); err != nil {
		return Report{}, err
	}
	w := &writer{ctx: ctx, o: &o, service: e.Service, all: seen}
	e.reportUnread(seen)
	w.report.Left = seen.leftOut
	err := w.open()
	if err == nil {
		err = e.each(w)
	}
	if err == nil {
		err = w.flush()
	}
	w.report.Took = time.Since(start)
	return w.report, err
}

// each tells a visitor all that the export has.
func (e *Export) each(v visitor) error {
	if e.Service == Slack {
		return e.slack(v)
	}
	return e.chatGPT(v)
}

// reportEmptyRooms counts and names the conversations that get no group.
func reportEmptyRooms(v visitor, names []string) {
	v.left("conversations without messages ("+someNames(names, 5)+")", int64(len(names)))
}

// survey counts what an export has.
type survey struct {
	ctx      context.Context
	o        *Options
	messages int64
	bytes    int64
	leftOut  []Left
}

func (s *survey) room(_, name string) error {
	if len(name) > maxName {
		s.left(fmt.Sprintf("ends of titles longer than %d bytes", maxName), 1)
	}
	return ended(s.ctx)
}

func (s *survey) message(m *message) error {
	s.messages++
	s.bytes += int64(len(m.text))
	if s.o.Progress != nil && s.messages%1000 == 0 {
		s.o.Progress(importer.Stage{Rows: s.messages})
	}
	if y := m.sent.Year(); y < 1970 || y > 9999 {
		return fault.New(fault.ValueOutOfRange,
			"message %s has the out-of-range timestamp %v; correct it in the export",
			m.id, m.sent)
	}
	return ended(s.ctx)
}

func (s *survey) left(what string, n int64) {
	for i := range s.leftOut {
		if s.leftOut[i].What == what {
			s.leftOut[i].N += n
			return
		}
	}
	if n > 0 {
		s.leftOut = append(s.leftOut, Left{what, n})
	}
}

func ended(ctx context.Context) error {
	if ctx.Err() != nil {
		return fault.From(ctx.Err())
	}
	return nil
}

// liveGroups is the default of the setting live.groups.
const liveGroups = 1000

// Tell writes what an import did in a few lines.
func (r *Report) Tell(out io.Writer, table string) {
	fmt.Fprintf(out, "%s of %s imported into %s in %.1f s\n", units.Count(r.Messages, "message"),
		units.Count(r.Rooms, "conversation"), table, r.Took.Seconds())
	if r.There > 0 {
		fmt.Fprintf(out, "skipped %s that the table already has\n", units.Count(r.There, "message"))
	}
	if r.Differ > 0 {
		fmt.Fprintf(out, "not updated: %s with a different text in this export; importing again "+
			"only adds new messages\n", units.Count(r.Differ, "message"))
	}
	if r.Rooms > liveGroups {
		fmt.Fprintf(out, "a live query over all groups covers at most %d of them, unless the "+
			"server's live.groups setting is higher\n", liveGroups)
	}
	for _, l := range r.Left {
		fmt.Fprintf(out, "skipped %s: %d\n", l.What, l.N)
	}
}
