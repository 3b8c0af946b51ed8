package flows

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/flows/internal/answerschema"
	"github.com/kalamdb/kalamdb-go/flows/internal/chat"
	"github.com/kalamdb/kalamdb-go/flows/internal/httpcall"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// load reads the step's stored conversation, if it has one.
func (g *generation) load() error {
	err := g.Read(g.run.Outputs[flowrun.ConversationPrefix+g.run.stepKey()])
	if g.History == nil { // no tool has been called, so a restore makes no difference
		g.RunID = g.run.ID
	}
	calls, answered := g.PendingCalls()
	g.calling = answered < len(calls)
	return err
}

// save makes the conversation durable.
func (g *generation) save() error { return g.store(&g.Conversation, true) }

// store makes c the step's stored conversation. progressed gives the step new retries.
func (g *generation) store(c *chat.Conversation, progressed bool) error {
	return g.put(flowrun.ConversationPrefix+g.run.stepKey(), c, progressed)
}

func (g *generation) put(name string, c *chat.Conversation, progressed bool) error {
	t, r := g.stream, g.run
	c.RunID = r.ID
	stored, err := c.Record()
	if err != nil {
		return err
	}
	t.mu.Lock()
	if err = t.grow(r, stored.Size()-r.Outputs[name].Size()); err == nil {
		r.SetOutput(name, stored)
		r.unsavedRead, r.unchanged = true, false
		if progressed {
			r.Attempts, r.refusals = 0, 0 // each request and each call has the flow's retries
		}
	}
	t.mu.Unlock()
	if err != nil {
		return err
	}
	return t.record(r)
}

// dropOutput removes one of a run's results. REQUIRES: t.mu is held.
func (t *stream) dropOutput(r *run, name string) {
	t.resize(r, -r.Outputs[name].Size())
	delete(r.Outputs, name)
}

// selectMessages begins the conversation with the rows of MESSAGES.
func (g *generation) selectMessages(ctx context.Context, id session.Identity) error {
	ctx, cancel := g.run.withTimeout(ctx)
	defer cancel()
	s := chat.Selection{WithParts: g.Parts != ""}
	var refused error // the engine would report it as an error of the statement
	err := g.stream.eachRow(ctx, g.run, id, g.Messages, func(row record) error {
		refused = s.Add(row)
		return refused
	})
	g.AddSelection(&s)
	if !s.HasAnswer() {
		g.classifyOriginal()
	}
	if err == nil {
		refused = g.CheckQuestion(&s)
	}
	if refused != nil {
		return flowrun.Permanent(refused)
	}
	return err
}

// mayBeAboutFiles reports whether a failed request is worth repeating with fewer files. Providers
// have many ways to refuse one, including a status 500 for each attempt.
func (g *generation) mayBeAboutFiles(err error) bool {
	if status, ok := errors.AsType[*httpcall.StatusError](err); ok {
		return status.Status == http.StatusInternalServerError && g.stream.failsForGood(g.run, err)
	}
	return fault.Is(err, fault.InvalidParameter)
}

// askWithinContext is ask, repeated with less of the earlier turns while they are in the way.
func (g *generation) askWithinContext(ctx context.Context) (modelapi.Answer, error) {
	for before, wasCut := g.Text, false; ; {
		answer, err := g.ask(ctx)
		switch reason := detail.ReasonOf(err); {
		case g.TurnStart == 0:
			return answer, err
		case reason == detail.ModelContextFull && g.Shorten():
		case err == nil && answer.ContextFull && !wasCut && g.Shorten():
			wasCut = true // only once, since it is paid for, and the model may never stop
		case g.sentOldFiles && !g.NoOldFiles && g.mayBeAboutFiles(err):
			g.NoOldFiles = true
		default:
			return answer, err
		}
		if err := cmp.Or(g.resetText(ctx, before), g.store(&g.Conversation, false)); err != nil {
			return modelapi.Answer{}, err
		}
	}
}

// askWithoutCommentary is askWithinContext. It removes the model's commentary from a text that must
// stand alone, which is a structured answer or a rewrite.
func (g *generation) askWithoutCommentary(ctx context.Context) (modelapi.Answer, error) {
	before := modelapi.Message{Text: g.Text}
	answer, err := g.askWithinContext(ctx)
	if err != nil || g.Schema == "" && !g.Rewrites {
		return answer, err
	}
	answer.Message = answer.WithoutCommentary()
	return answer, g.resetText(ctx, chat.TextOfTurn([]modelapi.Message{before, answer.Message}))
}

// askForSchema asks for the next message. With a SCHEMA, only matching JSON stays in the column.
// Local servers enforce a schema only while no tool may be called, so they get a second chance.
func (g *generation) askForSchema(ctx context.Context) (modelapi.Answer, error) {
	for {
		answer, err := g.askWithoutCommentary(ctx)
		if err != nil || g.Schema == "" {
			return answer, err
		}
		if !g.isLast(answer) {
			answer.Message = answer.WithText("")
			return answer, g.resetText(ctx, "")
		}
		text, err := answerschema.Match(g.Schema, g.Text, answer.Finish)
		if err == nil {
			answer.Message = answer.WithText(text)
			return answer, g.resetText(ctx, text)
		}
		if !g.mayCall() || answer.Finish != modelapi.FinishStop {
			return answer, err
		}
		g.mustAnswer = true
		if err := g.resetText(ctx, ""); err != nil {
			return answer, err
		}
	}
}
