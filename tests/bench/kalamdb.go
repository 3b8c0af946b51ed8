package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	kalam "github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

const content = "Two hundred bytes are what a message of a chat has, more or less, " +
	"so this line goes on for a while about nothing in particular until it has reached " +
	"the length that is wanted here, which is now."

const schema = "(conversation BIGINT NOT NULL, id BIGINT NOT NULL, content TEXT NOT NULL, " +
	"PRIMARY KEY (conversation, id))"

// hot keeps the rows of a table from being moved to the cold tier, which has
// measurements of its own.
const hot = " WITH (FLUSH_POLICY = 'none')"

const (
	smallColumns = " (id BIGINT PRIMARY KEY, room BIGINT NOT NULL, content TEXT NOT NULL, " +
		"INDEX by_room (room, id))" + hot
	createWritten = "CREATE USER TABLE bench.written" + smallColumns
)

// kalamdbPeers starts a server, which is measured with our Go client and with Go's own packages.
func (b *bench) kalamdbPeers(ctx context.Context) ([]peer, func() error, error) {
	s, err := b.setUp(ctx, []string{createWritten, "CREATE USER TABLE bench.messages" + smallColumns})
	if err != nil {
		return nil, nil, err
	}
	err = fillMessages(false, func(user, values string) error {
		_, err := s.root().WithUser(user).SQL(ctx, "INSERT INTO bench.messages VALUES "+values)
		return err
	})
	return []peer{
		{"", "rows of 200 bytes, through cli/client", s.PID(), s.goClient(false)},
		{"separate_", "rows of 200 bytes, through cli/client with SeparateConnections", s.PID(),
			s.goClient(true)},
		{"stock_", "rows of 200 bytes, through net/http and encoding/json", s.PID(), s.stockClient},
	}, s.close, err
}

func (s *server) goClient(separate bool) func(context.Context, *request, string) (client, error) {
	return func(ctx context.Context, r *request, user string) (client, error) {
		return connectGo(ctx, r, user, kalam.Options{URL: s.URL, SeparateConnections: separate})
	}
}

func connectGo(ctx context.Context, r *request, user string, opts kalam.Options) (client, error) {
	opts.Token = strings.TrimPrefix(blackbox.Bearer(user, time.Now()), "Bearer ")
	c, err := kalam.New(opts)
	if err != nil {
		return client{}, err
	}
	disconnect := func() { _ = c.Close() } // it has no subscriptions
	_, err = c.Query(ctx, "SELECT 1")      // connects
	return client{close: disconnect, step: func(int) error {
		result, err := c.Query(ctx, r.sql, r.params()...)
		if err != nil {
			return err
		}
		for _, row := range result.Rows {
			_, idErr := row.Int64("id")
			_, contentErr := row.String("content")
			if err := errors.Join(idErr, contentErr); err != nil {
				return err
			}
		}
		return r.check(len(result.Rows))
	}}, err
}

func (s *server) stockClient(ctx context.Context, r *request, user string) (client, error) {
	c := &http.Client{Transport: new(http.Transport)}
	authorization := blackbox.Bearer(user, time.Now())
	query := func(sql string, params []any) (rows int, err error) {
		fields := map[string]any{"sql": sql, "params": params}
		if r.id != nil {
			fields["request_id"] = r.id(user)
		}
		body, err := json.Marshal(fields)
		if err != nil {
			return 0, err
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+wire.PathSQL,
			bytes.NewReader(body))
		if err != nil {
			return 0, err
		}
		req.Header.Set("Authorization", authorization)
		req.Header.Set("Content-Type", "application/json")
		resp, err := c.Do(req)
		if err != nil {
			return 0, err
		}
		defer resp.Body.Close()
		if body, err = io.ReadAll(resp.Body); err != nil {
			return 0, err
		}
		var response wire.SQLResponse
		if json.Unmarshal(body, &response) != nil || len(response.Results) != 1 {
			return 0, fmt.Errorf("unexpected response: %s", body)
		}
		return len(response.Results[0].Rows), nil
	}
	_, err := query("SELECT 1", nil) // connects
	return client{close: c.CloseIdleConnections, step: func(int) error {
		rows, err := query(r.sql, r.params())
		if err != nil {
			return err
		}
		return r.check(rows)
	}}, err
}

// reader reads a number of rows as a user of its own.
func (s *server) reader(i, rows int, sql string, params func() []int) (client, error) {
	c, err := s.dial(reader(i))
	if err != nil {
		return client{}, err
	}
	var body []byte
	count := blackbox.RowCount(rows)
	return client{close: c.Close, step: func(int) error {
		body = append(append(append(body[:0], `{"sql":"`...), sql...), `","params":[`...)
		for i, p := range params() {
			if i > 0 {
				body = append(body, ',')
			}
			body = strconv.AppendInt(body, int64(p), 10)
		}
		body = append(body, "]}"...)
		return c.Ask(body, count)
	}}, nil
}

func reader(i int) string { return fmt.Sprintf("reader%d", i) }
