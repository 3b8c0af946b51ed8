package features

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

type protocol int

const (
	overHTTP protocol = iota
	overSocket
	overMySQL // has neither request ids nor dry runs, so it is not for script.during
)

// labelledRequest is a request over HTTP or a WebSocket.
type labelledRequest struct {
	Type      string `json:"type,omitempty"`
	ID        string `json:"id,omitempty"`
	SQL       string `json:"sql"`
	RequestID string `json:"request_id"`
	Label     string `json:"label,omitempty"`
	DryRun    bool   `json:"dry_run,omitempty"`
}

type labelledResponse struct {
	Results []blackbox.Result `json:"results"`
	Changes []listedChange    `json:"changes"`
	Error   *blackbox.Error   `json:"error"`
}

// listedChange is a change of a dry run, or a row of SHOW CHANGES.
type listedChange struct {
	Table     string `json:"table_name"`
	Operation string `json:"operation"`

	Old listedRow `json:"old_row"`
	New listedRow `json:"new_row"`
}

// listedRow is the zero value for NULL.
type listedRow struct {
	ID   int    `json:"id"`
	Body string `json:"body"`
}

// submit repeats a request on random nodes until it has a final response.
func (a *actor) submit(p protocol, r labelledRequest) (response labelledResponse) {
	a.eventually(func() error {
		exchange := a.exchangeOverHTTP
		if p == overSocket {
			exchange = a.exchangeOverSocket
		}
		body, err := exchange(r)
		if response = (labelledResponse{}); err == nil {
			err = json.Unmarshal(body, &response)
		}
		if err == nil && response.Error != nil && harness.IsTransient(response.Error) {
			return response.Error
		}
		return err
	})
	if response.Error == nil && !r.DryRun {
		a.env.Executed(r.SQL)
	}
	return response
}

func (a *actor) exchangeOverHTTP(r labelledRequest) ([]byte, error) {
	body, err := json.Marshal(r)
	a.check(err)
	_, response, err := a.send(http.MethodPost, "/v1/api/sql", string(body),
		http.Header{"Content-Type": {"application/json"}})
	return []byte(response), err
}

func (a *actor) exchangeOverSocket(r labelledRequest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(a.ctx, a.timeout())
	defer cancel()
	n := a.client.AnyNode()
	c := a.client.At(n)
	socket, err := blackbox.Dial(ctx, c.URL, c.Header())
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	r.Type, r.ID = "query", "1"
	for err = socket.Send(r); err == nil; {
		var m *blackbox.Message
		if m, err = socket.Read(ctx); err == nil && m.Type == "result" {
			a.env.Logf("%s: socket to node %d: %+v -> %.400q", a.client.Name, n.ID, r, m.Raw)
			return m.Raw, nil
		}
	}
	a.env.Logf("%s: socket to node %d: %+v -> %v", a.client.Name, n.ID, r, err)
	return nil, err
}

// execOverMySQL runs statements of the user with a label, which must succeed.
func (a *actor) execOverMySQL(user, label, statements string) {
	token := strings.TrimPrefix(a.client.Authorization, "Bearer ")
	var s *mysqlSession
	a.eventually(func() error {
		s = a.connectMySQL(a.client.AnyNode(), a.expand("%s", user), token)
		if s.exec("SET kalam_label = ?", label); s.err != nil {
			s.close()
		}
		return s.err
	})
	defer s.close()
	for statement := range strings.SplitSeq(statements, "; ") {
		s.exec(statement)
	}
	if refused, ok := errors.AsType[*mysql.MySQLError](s.err); ok {
		a.repeated = slices.Contains([]fault.MySQLNumber{fault.NotLeader.MySQL(),
			fault.TransactionConflict.MySQL()}, fault.MySQLNumber(refused.Number))
		a.retireIfRepeated()
	}
	if s.err != nil {
		a.failf("%s over MySQL on node %d: %v", statements, s.node.ID, s.err)
	}
}

// compareChanges checks that a list has exactly the wanted changes.
func (f *feature) compareChanges(source string, listed []listedChange, want []rowChange) {
	var got []rowChange
	for _, l := range listed {
		key := rowKey{strings.ReplaceAll(l.Table, `"`, ""), max(l.Old.ID, l.New.ID)}
		c := rowChange{key, l.Old.Body, l.New.Body}
		if got = append(got, c); l.Operation != c.operation() {
			f.failf("%s: %+v has the wrong operation", source, l)
		}
	}
	if describeChanges(got) != describeChanges(want) {
		f.failf("%s: got %s, want %s", source, describeChanges(got), describeChanges(want))
	}
}

// showsChanges compares SHOW CHANGES with the model's turn, which the user has made.
func (a *actor) showsChanges(user string, turn *labelledTurn) {
	r := a.exec("SHOW CHANGES LABEL '%s'", turn.label)
	listed := make([]listedChange, len(r.Rows))
	for i, values := range r.Rows {
		object := map[string]any{}
		for j, c := range r.Schema {
			object[c.Name] = values[j]
		}
		text, err := json.Marshal(object)
		a.check(errors.Join(err, json.Unmarshal(text, &listed[i])))
		if origin := fmt.Sprint(object["author"], " ", object["label"]); origin !=
			a.expand("%s %s", user, turn.label) {
			a.failf("%s: a change has the author and label %s", r.source, origin)
		}
	}
	a.compareChanges(r.source, listed, turn.changes)
}
