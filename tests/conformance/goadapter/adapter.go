// Package goadapter is the Go client's adapter for the conformance suite.
//
// Serve starts a goroutine for each command, and waits for them.
package goadapter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

type object = map[string]any

type statement struct {
	SQL    string
	Params []json.RawMessage
}

type command struct {
	statement
	Op, Client, ID             string
	URL, User, Password, Token string
	Group, Live                string
	Statements                 []statement
	Count                      int
}

type adapter struct {
	clients, views sync.Map

	mu     sync.Mutex
	events *json.Encoder
	err    error // of writing events
}

// Serve runs commands until their end.
func Serve(ctx context.Context, commands io.Reader, events io.Writer) error {
	a := &adapter{events: json.NewEncoder(events)}
	a.emit(object{"adapter": "go", "lacks": []string{}})
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	var err error
	for lines := json.NewDecoder(commands); err == nil && lines.More(); {
		var c command
		if err = lines.Decode(&c); err == nil {
			running.Go(func() { a.handle(ctx, c) })
		}
	}
	cancel()
	running.Wait()
	return errors.Join(err, a.err)
}

func (a *adapter) emit(event object) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.err = errors.Join(a.err, a.events.Encode(event))
}

func (a *adapter) handle(ctx context.Context, c command) {
	key, value, err := a.run(ctx, c)
	if err != nil {
		key, value = "error", object{"code": fault.CodeOf(err), "message": err.Error()}
	}
	a.emit(object{"id": c.ID, key: value})
}

// run returns the field of a command's last event.
func (a *adapter) run(ctx context.Context, c command) (key string, value any, err error) {
	stored, _ := a.clients.Load(c.Client)
	db, _ := stored.(*client.Client)
	stored, _ = a.views.Load(c.Live)
	view, _ := stored.(*client.View)
	switch c.Op {
	case "open":
		db, err = client.New(client.Options{URL: c.URL, User: c.User, Password: c.Password,
			Token: c.Token, MinBackoff: time.Millisecond})
		a.clients.Store(c.Client, db)
		return "done", true, err
	case "query":
		return results(db.Do(ctx, client.Request{SQL: c.SQL, Params: c.params(), Group: c.Group}))
	case "transaction":
		var statements []client.Statement
		for _, s := range c.Statements {
			statements = append(statements, client.Statement{SQL: s.SQL, Params: s.params()})
		}
		return results(db.Transaction(ctx, statements...))
	case "live":
		return "", nil, a.watch(ctx, db, c)
	case "load_older":
		more, err := view.LoadOlder(ctx, c.Count)
		return "more", more, err
	case "stop":
		return "done", true, view.Close()
	case "close":
		return "done", true, db.Close()
	}
	return "", nil, fmt.Errorf("unknown op %q", c.Op)
}

// watch reports the results of a live query, and returns the error that ends it.
func (a *adapter) watch(ctx context.Context, db *client.Client, c command) error {
	var options client.LiveOptions
	options.Params, options.Group = client.With(c.params()...), c.Group
	view, err := db.Live(ctx, c.SQL, options)
	if err != nil {
		return err
	}
	a.views.Store(c.ID, view)
	for {
		state, err := view.Next(ctx)
		if err != nil {
			return err
		}
		a.emit(object{"id": c.ID, "rows": rows(state.Rows)})
	}
}

func results(all *client.Results, err error) (string, any, error) {
	if err != nil {
		return "", nil, err
	}
	var list []object
	for _, r := range all.Results {
		list = append(list, object{"rows": rows(r.Rows), "row_count": r.RowCount})
	}
	return "results", list, nil
}
