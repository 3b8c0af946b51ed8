package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

// exampleApp is an app in this repository.
type exampleApp struct {
	dir, namespace string
	settings       []string // those of its kalamdb.toml that affect a statement
}

var (
	teamChat = exampleApp{"examples/team-chat", "chat",
		[]string{"KALAMDB_AUTH_SIGNUP=true", "KALAMDB_AUTH_USER_GROUPS=true"}}
	assistantApp = exampleApp{"cli/cmd/kalam/project/assistant", "app",
		[]string{"KALAMDB_AUTH_GUESTS=true"}}
)

const plainColumns = " (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT)"

// appSite is a server or cluster that runs an app. Requests and sockets go to random nodes.
type appSite struct {
	*site
	*appRelease
	cpuMeter
	app      exampleApp
	prefix   string       // of its figures' names
	received atomic.Int64 // bytes of WebSocket messages, on all screens
	screens  []*screen    // guarded by site.mu
}

// startApp applies an app's migrations, with the mock as every model. The caller must close the
// result, also after an error.
func (r *appRelease) startApp(ctx context.Context, app exampleApp, nodes int) (
	s *appSite, err error,
) {
	s = &appSite{site: newSite(results.Random), appRelease: r, app: app}
	s.env, err = launchNodes(ctx, r.binary, nodes,
		[]string{"CREATE NAMESPACE plain", "CREATE USER TABLE plain.t" + plainColumns},
		append([]string{"KALAMDB_FLOWS_HOSTS=" + r.model.Host}, app.settings...)...)
	if err != nil {
		return s, err
	}
	s.nodes = s.env.Members()
	s.pids = pidsOf(s.nodes)
	files, err := filepath.Glob(filepath.Join(app.dir, "migrations", "*.sql"))
	for _, file := range files {
		sql, err := os.ReadFile(file)
		if err != nil {
			return s, err
		}
		mocked := origin.ReplaceAllString(r.adapt(sql), "http://"+r.model.Host)
		mocked = strings.ReplaceAll(mocked, "secret = ?", "secret = '"+modeltest.Secret+"'")
		if err := s.asRoot(ctx, mocked); err != nil {
			return s, fmt.Errorf("%s: %w", file, err)
		}
	}
	return s, err
}

var origin = regexp.MustCompile(`https?://[^/']+`)

var streamInterval = regexp.MustCompile(`,\s*stream_interval = '\w+'`)

var featuresAfter05 = strings.NewReplacer(" WITH REASONING", "", "STEP.reply.cached_tokens", "0")

// adapt removes features from an app's flows if the release does not have them.
func (r *appRelease) adapt(sql []byte) string {
	if r.binary == r.former {
		sql = []byte(featuresAfter05.Replace(string(sql)))
	}
	if r.fixedPieces {
		sql = streamInterval.ReplaceAll(sql, nil)
	}
	return string(sql)
}

func (s *appSite) asRoot(ctx context.Context, statements ...string) error {
	_, err := s.env.Client("root", "").Ask(ctx, strings.Join(statements, ";\n"))
	return err
}

// appRequest is a statement over HTTP or a WebSocket.
type appRequest struct {
	SQL       string `json:"sql"`
	Params    []any  `json:"params,omitempty"`
	Namespace string `json:"namespace_id"`
	Group     string `json:"group,omitempty"`
	RequestID string `json:"request_id,omitempty"`
}

// in returns a statement for a group's rows, or for the user's own if group is empty.
func (s *appSite) in(group, sql string, params ...any) appRequest {
	return appRequest{SQL: sql, Params: params, Namespace: s.app.namespace, Group: group}
}

// post sends a request over HTTP, and returns the result of its last statement.
func (s *appSite) post(ctx context.Context, u chatUser, r appRequest) (*blackbox.Result, error) {
	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	var answer blackbox.Answer
	err = s.withConnection(ctx, r.SQL, cmp.Or(r.Group, u.name), func(w *blackbox.Wire) error {
		w.As(u.authorization, "")
		response, err := w.Do(body)
		if err != nil {
			return err
		}
		if json.Unmarshal(response, &answer) != nil || answer.Error != nil || len(answer.Results) == 0 {
			return fmt.Errorf("unexpected response: %.300s", response)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &answer.Results[len(answer.Results)-1], nil
}

func (s *appSite) exec(ctx context.Context, u chatUser, r appRequest) error {
	_, err := s.post(ctx, u, r)
	return err
}

// queued gives a write the id that the offline client's queue would. A user's writes to one group
// must not overlap.
func (s *appSite) queued(u chatUser, r appRequest) appRequest {
	r.RequestID = numberedID(u.name, cmp.Or(r.Group, u.name), s.lastID.Add(1))
	return r
}

func (s *appSite) newUsers(count int) (users []chatUser) {
	for range count {
		users = append(users, newUser(fmt.Sprint("user", s.lastID.Add(1)), ""))
	}
	return users
}

// compareWrites reports the cost of a write to the tables plain.t and plain.watched, in turns of 16
// concurrent writes.
func (s *appSite) compareWrites(ctx context.Context, name, sql string, text func() string) error {
	users := s.newUsers(16)
	var costs [2][5]float64
	for round := range costs[0] {
		for side, table := range []string{"plain.t", "plain.watched"} {
			err := together(len(users), func(i int) error {
				return s.exec(ctx, users[i], s.in("", "INSERT IGNORE INTO "+table+" VALUES (1, '')"))
			})
			if err != nil {
				return err
			}
			costs[side][round], err = s.cost(ctx, s.scaled(30), len(users), func(i int) error {
				write := s.in("", fmt.Sprintf(sql, table), text())
				write.RequestID = ordinaryID()
				return s.exec(ctx, users[i], write)
			})
			if err != nil {
				return err
			}
		}
	}
	return cmp.Or(s.reportCost(name, median(costs[0][:], identity), nil),
		s.reportCost(name+"_flows", median(costs[1][:], identity), nil))
}

// idleFlows measures writes to a table with ten flows whose conditions they do not meet.
func (s *appSite) idleFlows(ctx context.Context) error {
	statements := []string{"CREATE USER TABLE plain.watched" + plainColumns}
	for i := range 10 {
		statements = append(statements, fmt.Sprintf(
			"CREATE FLOW plain.flow%d ON INSERT, UPDATE OF plain.watched "+
				"WHEN NEW.text = 'start %[1]d' DO (INSERT INTO plain.t (text) VALUES (NEW.text))", i))
	}
	err := cmp.Or(s.asRoot(ctx, statements...),
		s.compareWrites(ctx, "insert", "INSERT INTO %s (text) VALUES (?)", s.nextText),
		s.compareWrites(ctx, "append", "UPDATE %s SET text = CONCAT(text, ?) WHERE id = 1",
			func() string { return pieceOf(0) }))
	if err != nil {
		return err
	}
	// A row that meets a condition shows that the flows were active.
	u, runs := s.newUsers(1)[0], s.in("", "SELECT * FROM plain.t")
	c, err := s.openScreen(ctx, u, liveQuery{mainQuery, "text", runs, nil})
	if err != nil {
		return err
	}
	err = s.exec(ctx, u, s.in("", "INSERT INTO plain.watched (text) VALUES ('start 9')"))
	if err != nil {
		return err
	}
	return c.awaitRow(ctx, mainQuery, "start 9", "text", "start 9")
}

// reportCost reports a processor time that was measured in microseconds, unless err is set.
func (s *appSite) reportCost(name string, cost float64, err error) error {
	if err != nil {
		return err
	}
	return s.figure(name, cost/1000, "ms of processor")
}

func (s *appSite) figure(name string, value float64, unit string) error {
	return s.report(Figure{Name: s.prefix + name, Value: value, Unit: unit, Durability: "sync",
		Conditions: s.app.dir})
}
