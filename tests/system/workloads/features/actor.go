package features

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// actor sends a feature's requests as one caller. Its methods take SQL as a format with arguments.
type actor struct {
	*feature
	client    harness.Client
	node      *harness.Node // nil chooses one for each attempt
	requestID string        // "" makes a new one for each statement
}

// expand formats a text, and replaces @ with the feature's namespace.
func (f *feature) expand(format string, args ...any) string {
	return strings.NewReplacer("@members", "@members", "@every", "@every", "@example", "@example",
		"@user(", "@user(", "@", "f_"+f.name).Replace(fmt.Sprintf(format, args...))
}

// timeout returns the limit for one attempt.
func (f *feature) timeout() time.Duration {
	if f.inFault {
		return 5 * time.Second
	}
	return harness.Patience
}

// newUser creates the account @_name with the role user, and returns its actor.
func (a *actor) newUser(name string) *actor {
	a.exec("CREATE USER IF NOT EXISTS '@_%s' WITH API KEY", name)
	claims := blackbox.AccessClaims(a.expand("@_%s", name), a.env.Now().Add(time.Second))
	claims.ExpiresAt = a.env.Now().Add(24 * time.Hour).Unix()
	return a.withToken(blackbox.Sign(claims, blackbox.JWTSecret))
}

func (a *actor) withToken(token string) *actor {
	other := *a
	other.client.Authorization = "Bearer " + token
	return &other
}

func (a *actor) inGroup(id string) *actor {
	other := *a
	other.client.Group = a.expand("%s", id)
	return &other
}

func (a *actor) at(n *harness.Node) *actor {
	other := *a
	other.node = n
	return &other
}

// try sends a statement with one request id until it has a final answer.
func (a *actor) try(format string, args ...any) (r result, err error) {
	request := blackbox.Request{SQL: a.expand(format, args...),
		RequestID: cmp.Or(a.requestID, rand.Text())}
	a.check(harness.Eventually(a.ctx, func() error {
		r, err = a.attempt(request)
		if a.repeated, request.Retry = request.Retry, true; errors.Is(err, harness.ErrUnknown) {
			return err
		}
		return nil
	}))
	return r, err
}

func (a *actor) attempt(r blackbox.Request) (result, error) {
	a.client.Timeout = a.timeout()
	n := cmp.Or(a.node, a.client.AnyNode())
	answer, err := a.client.Once(a.ctx, n, r)
	source := fmt.Sprintf("%s on node %d", r.SQL, n.ID)
	switch {
	case err != nil:
		return result{}, fmt.Errorf("%s: %w", source, err)
	case len(answer.Results) == 0:
		return result{}, fmt.Errorf("%s: no result", source)
	}
	return result{answer.Results[len(answer.Results)-1], source}, nil
}

// exec runs a statement that must succeed. Only writes of rows are recorded atomically with their
// request id, so the repetition of another statement may find that its work is done.
func (a *actor) exec(format string, args ...any) result {
	r, err := a.try(format, args...)
	if !a.inFault && harness.HasCode(err, "ALREADY_EXISTS", "ALREADY_APPLIED", "NOT_FOUND",
		"TABLE_NOT_FOUND", "NAMESPACE_NOT_FOUND", "USER_NOT_FOUND", "GROUP_NOT_FOUND") {
		a.retireIfRepeated()
	}
	a.check(err)
	return r
}

// once runs a statement whose repetition may have another effect or result. It is not for
// script.during.
func (a *actor) once(format string, args ...any) result {
	r, err := a.try(format, args...)
	a.retireIfRepeated()
	a.check(err)
	return r
}

// retireIfRepeated ends the feature without a failure if a cluster left an outcome in doubt, as it
// does when a busy machine makes it change a leader.
func (f *feature) retireIfRepeated() {
	if f.repeated && f.env.IsCluster() {
		f.env.Count("features: retired "+f.name, 1)
		f.end()
	}
}

// runJob runs a statement, and waits until the jobs that it returns have succeeded.
func (a *actor) runJob(format string, args ...any) result {
	started := a.once(format, args...)
	a.field(started, "job_id") // there must be one
	for _, id := range started.column("job_id") {
		job := a.awaitJob(id)
		if status := a.field(job, "status"); status != "completed" && status != "skipped" {
			a.failf("%s: the job is %s", started.source, job.text())
		}
	}
	return started
}

func (a *actor) awaitJob(id string) (job result) {
	a.eventually(func() error {
		if job = a.exec("SELECT * FROM system.jobs WHERE job_id = '%s'", id); len(job.Rows) == 0 ||
			a.field(job, "finished_at") == "NULL" {
			return fmt.Errorf("job %s has not ended: %s", id, job.text())
		}
		return nil
	})
	return job
}
