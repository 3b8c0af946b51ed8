package model

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const patience = harness.Patience

// actor sends requests for a sequence or a round, and logs them.
type actor struct {
	ctx      context.Context
	env      *harness.Env
	client   *harness.Client
	node     *harness.Node // the only one to use; nil chooses at random
	log      []logLine
	step     string // name of the current operation or event
	failure  *harness.Failure
	failedAt time.Time
	retired  bool
}

func newActor(env *harness.Env, name string) actor {
	client := env.Client(name, "")
	client.Timeout = 2 * patience
	return actor{env: env, client: client}
}

func (a *actor) ended() bool { return a.failure != nil || a.retired }

func (a *actor) count(name string) { a.env.Count("model: "+name, 1) }

// retire ends the actor without a failure, because the model can't know what the server has.
func (a *actor) retire() {
	a.retired = true
	a.count("retired sequences")
	a.env.Logf("-- %s retires in the step %s", a.client.Name, a.step)
	runtime.Goexit()
}

type logLine struct {
	at   time.Time
	text string
}

// caller is the user and group that root acts for. The zero value is root itself.
type caller struct{ user, group string }

func (c caller) String() string {
	switch {
	case c.group != "":
		return "[" + strings.TrimSpace(c.user+" in "+c.group) + "] "
	case c.user != "":
		return "[" + c.user + "] "
	}
	return ""
}

var root caller

func (a *actor) logf(format string, args ...any) {
	a.log = append(a.log, logLine{now(), fmt.Sprintf(format, args...)})
}

// fail records a failure and ends the goroutine. Failures of the same kind are reported once.
func (a *actor) fail(kind, format string, args ...any) {
	a.failure = &harness.Failure{Kind: a.step + ": " + kind, Detail: fmt.Sprintf(format, args...)}
	a.failedAt = now()
	runtime.Goexit()
}

// check fails if err is not nil.
func (a *actor) check(err error) {
	if err != nil {
		a.fail("unexpected error "+errorCode(err), "%v", err)
	}
}

// errorCode returns the server's code of an error, or "" if the error is not the server's.
func errorCode(err error) string {
	if e, ok := errors.AsType[*blackbox.Error](err); ok {
		return e.Code
	}
	return ""
}

// as prepares the client for a caller's request, and returns the node to send it to.
func (a *actor) as(c caller) *harness.Node {
	a.client.User, a.client.Group = c.user, c.group
	return cmp.Or(a.node, a.client.AnyNode())
}

func (a *actor) send(c caller, r blackbox.Request) ([]blackbox.Result, error) {
	answer, err := a.client.Once(a.ctx, a.as(c), r)
	if err != nil {
		return nil, err
	}
	return answer.Results, nil
}

// once runs a request that can't be repeated safely, while there is no fault. Only a change of
// leader can then leave its outcome in doubt.
func (a *actor) once(request func() error) error {
	err := a.env.Calm(request)
	if errors.Is(err, harness.ErrUnknown) && a.env.IsCluster() && a.ctx.Err() == nil {
		a.retire()
	}
	return err
}

// repeat runs a request that a fault may interrupt, until it has a final answer. It returns when
// the fault is over, because the servers' clocks may be ahead until then.
func (a *actor) repeat(request func(again bool) error) (err error) {
	faults, again := a.env.AwaitCalm(), false
	_ = harness.Eventually(a.ctx, func() error { // err has the result
		err, again = request(again), true
		if errors.Is(err, harness.ErrUnknown) && (a.env.IsCluster() || a.env.AwaitCalm() != faults) {
			return err
		}
		return nil
	})
	a.env.AwaitCalm()
	return err
}

// try runs a statement as root.
func (a *actor) try(sql string) (result blackbox.Result, err error) {
	a.logf("%s", sql)
	err = a.once(func() error {
		results, err := a.send(root, blackbox.Request{SQL: sql})
		if err == nil {
			result = results[len(results)-1]
		}
		return err
	})
	return result, err
}

// exec runs a statement as root, which must succeed.
func (a *actor) exec(format string, args ...any) blackbox.Result {
	result, err := a.try(fmt.Sprintf(format, args...))
	a.check(err)
	return result
}

// write runs statements that change rows. They take effect once, even if a kill interrupts them.
func (a *actor) write(c caller, sql string) {
	a.logf("%s%s", c, sql)
	id := rand.Text()
	a.check(a.repeat(func(again bool) error {
		_, err := a.send(c, blackbox.Request{SQL: sql, RequestID: id, Retry: again})
		return err
	}))
}

// query runs statements that change nothing. They are not logged unless they fail.
func (a *actor) query(c caller, sql string) (results []blackbox.Result) {
	err := a.repeat(func(bool) (err error) {
		results, err = a.send(c, blackbox.Request{SQL: sql})
		return err
	})
	if err != nil {
		a.logf("%s%s", c, sql)
	}
	a.check(err)
	return results
}

// field returns a value of a result's first row, or "" if there is none.
func field(r blackbox.Result, column string) string {
	if i := slices.Index(columnNames(r), column); i >= 0 && len(r.Rows) > 0 {
		return r.Strings()[0][i]
	}
	return ""
}

func columnNames(r blackbox.Result) (names []string) {
	for _, c := range r.Schema {
		names = append(names, c.Name)
	}
	return names
}

// job is a completed job. id identifies the backup, export or erasure that it made.
type job struct{ id, message string }

// tryJob runs a statement and waits for its job. It returns the error of either.
func (a *actor) tryJob(sql string) (job, error) {
	started, err := a.try(sql)
	var j job
	if err == nil {
		j.id = field(started, "id")
		j.message, err = a.await(field(started, "job_id"))
	}
	if err != nil {
		a.logf("  -> %v", err)
		if errorCode(err) == "" {
			a.check(err)
		}
	} else {
		a.logf("  -> %s", j.message)
	}
	return j, err
}

// runJob is tryJob for a job that must succeed.
func (a *actor) runJob(format string, args ...any) job {
	j, err := a.tryJob(fmt.Sprintf(format, args...))
	a.check(err)
	return j
}

func (a *actor) await(id string) (message string, err error) {
	var results []blackbox.Result
	wait := blackbox.Request{SQL: fmt.Sprintf("WAIT FOR JOB '%s' TIMEOUT '%v'", id, patience)}
	err = a.repeat(func(bool) (err error) {
		results, err = a.send(root, wait)
		return err
	})
	if err != nil {
		a.logf("-- unfinished jobs: %q", a.query(root, "SELECT job_id, kind, status, message, error "+
			"FROM system.jobs WHERE status IN ('queued', 'running', 'retrying')")[0].Strings())
		a.check(err)
	}
	r := results[0]
	if status := field(r, "status"); status != "completed" && status != "skipped" {
		code, text, _ := strings.Cut(field(r, "error"), ": ")
		return "", &blackbox.Error{Code: code, Message: text}
	}
	return field(r, "message"), nil
}

// transfer sends a request for a file or an export, and returns the body of the response.
func (a *actor) transfer(c caller, method, path, body string) (response []byte) {
	request := func() error {
		client := a.client.At(a.as(c))
		req, err := http.NewRequestWithContext(a.ctx, method, client.URL+path, strings.NewReader(body))
		if err != nil {
			return err
		}
		req.Header = client.Header()
		resp, err := client.HTTP.Do(req)
		if err == nil {
			defer resp.Body.Close()
			response, err = io.ReadAll(resp.Body)
		}
		if err == nil && resp.StatusCode >= 300 {
			err = fmt.Errorf("%s%s %s: %s: %s", c, method, path, resp.Status, response)
			if !bytes.Contains(response, []byte(`"retryable":true`)) {
				return err
			}
		}
		if err != nil {
			return fmt.Errorf("%w: %w", harness.ErrUnknown, err)
		}
		return nil
	}
	if method == http.MethodGet {
		a.check(a.repeat(func(bool) error { return request() }))
	} else {
		a.check(a.once(request))
	}
	return response
}
