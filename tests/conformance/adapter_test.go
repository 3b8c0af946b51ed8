package conformance

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// adapter is the connection to a running adapter, which all scenarios share. The ids of a
// scenario's commands start with its name and a slash.
type adapter struct {
	language string
	lacks    []any
	running  context.Context // ends with the adapter's output

	writing  sync.Mutex
	commands io.Writer

	inboxes sync.Map // by scenario, func(event object)
}

// startProcess runs an adapter's command in the repository's root until the test ends.
func startProcess(t *testing.T, command []string) *adapter {
	root, err := testkit.Root()
	if err != nil {
		t.Fatal(err)
	}
	return startAdapter(t, func(ctx context.Context, commands *os.File, events io.Writer) error {
		cmd := exec.CommandContext(ctx, command[0], command[1:]...)
		cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = root, commands, events, t.Output()
		return cmd.Run()
	})
}

// startAdapter calls serve in the background, and waits for its first line.
func startAdapter(
	t *testing.T, serve func(ctx context.Context, commands *os.File, events io.Writer) error,
) *adapter {
	stdin, commands, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	events, stdout := io.Pipe()
	life, kill := context.WithCancel(context.WithoutCancel(t.Context()))
	running, ended := context.WithCancel(t.Context())
	a := &adapter{commands: commands, running: running}
	var wg sync.WaitGroup
	wg.Go(func() {
		defer stdin.Close()
		defer stdout.Close()
		if err := serve(life, stdin, stdout); err != nil {
			t.Errorf("the adapter failed, or did not exit at the end of its input: %v", err)
		}
	})
	hello := make(chan object, 1)
	a.inboxes.Store("", func(event object) {
		a.inboxes.Delete("")
		hello <- event
	})
	wg.Go(func() {
		defer ended()
		a.dispatch(t, events)
	})
	t.Cleanup(func() {
		commands.Close()
		ctx, cancel := patience(context.WithoutCancel(t.Context()), t)
		defer cancel()
		context.AfterFunc(ctx, kill)
		wg.Wait()
	})
	ctx, cancel := patience(running, t)
	defer cancel()
	select {
	case first := <-hello:
		a.language, a.lacks = field[string](first, "adapter"), field[[]any](first, "lacks")
	case <-ctx.Done():
		t.Fatal("the adapter did not write its first line")
	}
	return a
}

// dispatch passes each event to its scenario, until the output ends.
func (a *adapter) dispatch(t *testing.T, events io.Reader) {
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		var event object
		if err := decode(line, &event); err != nil {
			t.Errorf("the adapter wrote %q, which is not a JSON object", line)
			continue
		}
		name, id, _ := strings.Cut(field[string](event, "id"), "/")
		if deliver, ok := a.inboxes.Load(name); ok {
			event["id"] = id
			deliver.(func(object))(event)
		}
	}
}

// send gives a command to the client of a scenario.
func (a *adapter) send(name string, command object) error {
	command = clone(command)
	command["client"] = name
	for _, key := range []string{"id", "live"} {
		if id, ok := command[key].(string); ok {
			command[key] = name + "/" + id
		}
	}
	for _, statement := range append(field[[]any](command, "statements"), command) {
		if o, _ := statement.(object); o["sql"] != nil && o["params"] == nil {
			o["params"] = []any{}
		}
	}
	a.writing.Lock()
	defer a.writing.Unlock()
	_, err := fmt.Fprintln(a.commands, encode(command))
	return err
}
