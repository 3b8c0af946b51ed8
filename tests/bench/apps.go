package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/tests/e2e/demo"
)

// appsOptions are the flags that only the part apps uses.
type appsOptions struct {
	members    int
	pocketBase string
	sixNodes   bool
}

func (o *appsOptions) register(flags *flag.FlagSet) {
	flags.IntVar(&o.members, "members", 100, "apps: number of members in the large room")
	flags.StringVar(&o.pocketBase, "pocketbase", "", "apps: a PocketBase to compare with")
	flags.BoolVar(&o.sixNodes, "six-nodes", false, "apps: also measure the large room on six nodes")
}

// appsBench is a run of the part apps.
type appsBench struct {
	*bench
	model    *modeltest.Server
	answer   string // of the model
	texts    []demo.Message
	lastText atomic.Int64
}

// appLoad measures some figures, and leaves its screens open. -load selects it by name.
type appLoad struct {
	name string
	run  func(*appSite, context.Context) error
}

// apps measures team chat and the assistant template, with their migrations and the statements of
// their screens. It needs Linux, and runs in the repository's root. Costs are the servers'
// processor time; docs/reference/benchmarks.md has the method.
//
// Any wrong or missing delivery ends the run with an error.
func (b *bench) apps(ctx context.Context) error {
	texts, err := demo.Read("testdata/messages-500.ndjson")
	if err != nil {
		return fmt.Errorf("%w; run this part in the repository's root", err)
	}
	model, stop := modeltest.Listen()
	defer stop()
	a := &appsBench{bench: b, model: model, texts: texts}
	a.scriptAnswer()
	if err := a.measureRelease(ctx, b.binary, "apps_", b.appsOptions.pocketBase != ""); err != nil {
		return err
	}
	if b.former == "" {
		return nil
	}
	return a.measureRelease(ctx, b.former, "apps_former_", false)
}

func (b *appsBench) measureRelease(
	ctx context.Context, binary, prefix string, withPocketBase bool,
) error {
	b.lastText.Store(0)
	room := appLoad{"room", (*appSite).fullRoom}
	chat := []appLoad{
		room,
		{"plain", (*appSite).plainRoom},
		{"users_2", func(s *appSite, ctx context.Context) error { return s.smallRooms(ctx, 2, 16) }},
		{"users_10", func(s *appSite, ctx context.Context) error { return s.smallRooms(ctx, 10, 10) }},
		{"resume", (*appSite).resumeTimeline},
		{"stream", (*appSite).streamedAnswer}, // the loads that add flows come last
		{"flows", (*appSite).idleFlows},
	}
	if withPocketBase {
		chat = slices.Insert(chat, 2, appLoad{"pocketbase", (*appSite).comparePocketBase})
	}
	program, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	r := &appRelease{b, binary, !bytes.Contains(program, []byte("stream_interval"))}
	err = r.runLoads(ctx, teamChat, 1, prefix, chat...)
	if err == nil && b.appsOptions.sixNodes {
		err = r.runLoads(ctx, teamChat, 6, prefix+"six_", room)
	}
	if err == nil { // on a server without the other loads' rows
		err = r.runLoads(ctx, teamChat, 1, prefix, appLoad{"backup", (*appSite).backUpChat})
	}
	if err == nil {
		err = r.runLoads(ctx, assistantApp, 1, prefix, appLoad{"assistant", (*appSite).assistantAnswers})
	}
	return err
}

// appRelease is one release of the server.
type appRelease struct {
	*appsBench
	binary      string
	fixedPieces bool // its flows have no option stream_interval
}

// runLoads starts an app, and runs the selected loads on it.
func (r *appRelease) runLoads(
	ctx context.Context, app exampleApp, nodes int, prefix string, loads ...appLoad,
) (err error) {
	loads = slices.DeleteFunc(loads, func(l appLoad) bool { return !r.loads.MatchString(l.name) })
	if len(loads) == 0 {
		return nil
	}
	s, err := r.startApp(ctx, app, nodes)
	defer func() { err = errors.Join(err, s.close()) }()
	if err != nil {
		return err
	}
	s.prefix = prefix
	for _, load := range loads {
		began := time.Now()
		if err = load.run(s, ctx); err == nil {
			err = s.closeScreens(ctx)
		}
		if err != nil {
			return fmt.Errorf("%s%s: %w", prefix, load.name, err)
		}
		fmt.Fprintf(r.notes, "%s%s took %.0f s\n", prefix, load.name, time.Since(began).Seconds())
	}
	if nodes == 1 { // a killed server would write nothing for make profile
		s.closeIdle()
		return s.nodes[0].Process.Stop()
	}
	return nil
}

// scaled returns n for -time 3s, and a proportional count of at least 1 for other times.
func (b *appsBench) scaled(n int) int {
	return max(1, int(time.Duration(n)*b.duration/(3*time.Second)))
}

// nextText returns a real message that is short enough for both apps.
func (b *appsBench) nextText() string {
	const stride = 37 // neighbours have similar lengths
	return fmt.Sprintf("%.2000s", b.texts[int(b.lastText.Add(stride))%len(b.texts)].Content)
}
