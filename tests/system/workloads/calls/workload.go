// Package calls is the workload of live calls. One client changes rows, shares, roles, grants,
// procedures and owners at random, while subscribers resume on random nodes and ask for older rows.
//
// Each statement is a step. Before it is sent, a model computes what each subscriber's CALL returns
// after it. Every stored text consists of unique markers, so the workload can check that:
//
//   - each marker in a frame's bytes is in the result of a step since the subscription began;
//   - each complete result and each error is that of such a step, in the order of the steps;
//   - at rest, the subscriber, its plain CALL and the model have the same rows or error.
//
// The hook Work waits for the goroutines that it starts.
package calls

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// Workload runs until the last fault is over and it has met every case.
var Workload = harness.Workload{Name: "calls", Conflict: conflict, New: hooks}

func conflict(s harness.Scenario) string {
	switch {
	case s.Has(harness.Release):
		return "the previous release has no live calls"
	case s.MovesTime():
		return "it restores a dropped user, whose rows may expire"
	}
	return ""
}

// maxExtraRounds limits the rounds after the last fault that try to meet the missing cases.
const maxExtraRounds = 20

// requiredCases must all be met, in addition to each disruption and changes of each procedure.
var requiredCases = []string{
	"hidden notes", "rows beyond the LIMIT", "appended texts", "refusals of load_older",
	"versions from before a share", "versions from before a grant",
	"writes after a revoked share", "writes after a revoked grant",
	"late owner " + company, "late owner " + author,
	"resumes", "resumes from an old cursor", "resumes from a made-up cursor",
	"ends with PERMISSION_DENIED", "ends with NOT_FOUND", "ends with GROUP_NOT_FOUND",
	"ends with " + codeOfBadJSON,
}

type run struct {
	*harness.Env
	subscribers  []*subscriber
	acknowledged atomic.Int64 // the last step that has succeeded
	inFault      atomic.Bool

	// The rest belongs to the changer.
	model
	writer, admin, definer *harness.Client
	lastPublishedMarker    string
}

func hooks(env *harness.Env) harness.Hooks {
	r := &run{Env: env, writer: env.Client("calls writer", ""), admin: env.Client("calls admin", ""),
		definer: env.Client("calls definer", ""), model: model{procedures: newProcedures(),
			owners: map[string]*owner{company: newOwner(), author: newOwner()}}}
	// A request id does not protect a change of rights, so an abandoned attempt could repeat it later.
	r.admin.Timeout, r.definer.Timeout = harness.Patience, harness.Patience
	return harness.Hooks{SetUp: r.setUp, Work: r.work, During: r.during}
}

func (r *run) count(name string) { r.Count("calls: "+name, 1) }

func (r *run) setUp(ctx context.Context) error {
	for _, sql := range []string{
		"CREATE NAMESPACE IF NOT EXISTS calls",
		"CREATE USER TABLE IF NOT EXISTS calls.conversations (id INT PRIMARY KEY, shared_with TEXT)",
		"CREATE USER TABLE IF NOT EXISTS calls.messages (id INT PRIMARY KEY, conversation INT, " +
			"internal BOOLEAN, text TEXT, subject TEXT, secret TEXT)",
	} {
		if _, err := r.admin.Rows(ctx, sql); err != nil {
			return err
		}
	}
	keys := map[string]string{}
	for user, role := range map[string]string{
		definer: "service", customer: "user", stranger: "user", agent: "user",
	} {
		var err error
		if keys[user], err = r.createAccount(ctx, user, role); err != nil {
			return err
		}
	}
	r.definer.Authorization = keys[definer]
	add := func(name, user, holder, arguments string, params ...any) {
		i := slices.IndexFunc(r.procedures, func(p *procedure) bool { return p.name == name })
		s := &subscriber{run: r, procedure: r.procedures[i], holder: holder, params: params,
			sql: "CALL calls." + name + arguments, withheld: map[string]string{},
			client: r.Client(user+" "+name, ""), caller: r.Client(user+" plain "+name, "")}
		s.client.Authorization, s.caller.Authorization = keys[user], keys[user]
		if user == agent {
			s.client.Group, s.caller.Group = company, company
		}
		r.subscribers = append(r.subscribers, s)
	}
	add("thread", customer, customer, "($1, $2)", company, 1)
	add("thread", stranger, stranger, "($1, $2)", company, 1)
	add("link", stranger, shareToken, " USING ($1)",
		fmt.Sprintf(`{"who": %q, "token": %q}`, author, shareToken))
	add("texts", customer, "", "($1)", company)
	add("totals", customer, customer, "($1)", company)
	add("inbox", agent, "", "()")
	add("latest", customer, "", "($1)", author)
	add("failing", customer, "", "($1)", company)
	r.publish()
	return nil
}

// createAccount returns the Authorization header of a new account.
func (r *run) createAccount(ctx context.Context, user, role string) (header string, err error) {
	create := fmt.Sprintf("CREATE USER IF NOT EXISTS '%s' WITH API KEY ROLE %s", user, role)
	if _, err := r.admin.Rows(ctx, create); err != nil {
		return "", err
	}
	// Unlike CREATE USER, this statement also returns a key when it is repeated.
	answer, err := r.admin.Ask(ctx, fmt.Sprintf("ALTER USER '%s' SET API KEY", user))
	if err != nil {
		return "", err
	}
	for _, column := range answer.Results[0].Schema {
		if column.Name == "api_key" {
			return "Bearer " + answer.Results[0].Strings()[0][column.Index], nil
		}
	}
	return "", fmt.Errorf("got no API key for %s: %+v", user, answer.Results)
}

func (r *run) during(ctx context.Context, phase *harness.Phase) error {
	r.inFault.Store(true)
	defer r.inFault.Store(false)
	phase.Ready()
	select {
	case <-phase.Healed:
	case <-ctx.Done():
	}
	return nil
}

func (r *run) work(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := &changer{run: r, ctx: ctx, rand: r.Rand("calls")}
	for _, p := range r.procedures {
		c.define("", p, "text")
		c.grant(p)
	}
	for _, s := range r.subscribers {
		wg.Go(func() { s.work(ctx) })
	}
	c.checkAtRest() // both owners are still missing
	for extraRounds := 0; extraRounds < maxExtraRounds; {
		for _, name := range c.shuffledDisruptions() {
			isLast := r.Over(ctx) && len(c.missingCases()) == 0
			if c.episode(name); isLast || c.err != nil || len(r.Failures()) > 0 {
				return c.err
			}
		}
		if r.Over(ctx) {
			extraRounds++
		}
	}
	return fmt.Errorf("these cases were never met: %q", c.missingCases())
}

// episode repairs earlier disruptions and causes one, with writes and resumes in between.
func (c *changer) episode(disruption string) {
	c.writeRows()
	c.repair()
	c.writeRows()
	c.checkAtRest()
	c.disruptions()[disruption](disruption)
	if c.rand.IntN(3) == 0 { // without a later write that could wake the call
		c.checkAtRest()
	}
	c.writeRows()
	pick(c.rand, c.subscribers...).reconnect()
	c.writeRows()
	c.checkAtRest()
}

func (c *changer) missingCases() []string {
	names := slices.Clone(requiredCases)
	for name := range c.disruptions() {
		names = append(names, name)
	}
	for _, p := range c.procedures {
		if p.name != "failing" { // it has no rows
			names = append(names, "changes of "+p.name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return c.Count("calls: "+name, 0) > 0 })
}
