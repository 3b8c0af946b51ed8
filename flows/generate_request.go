package flows

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/flows/internal/chat"
	"github.com/kalamdb/kalamdb-go/flows/internal/httpcall"
	"github.com/kalamdb/kalamdb-go/flows/internal/textstream"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// thinkingTimeout is how long a model may think in silence. The provider bills a request that is
// abandoned, so one that exceeds this is not repeated.
const thinkingTimeout = 10 * time.Minute

// ask streams the model's next message into the row.
func (g *generation) ask(ctx context.Context) (answer modelapi.Answer, err error) {
	t, r := g.stream, g.run
	if _, err = t.awaitCall(ctx, r, session.Identity{}); err != nil {
		return answer, err
	}
	caller, err := g.modelCaller()
	if err == nil {
		err = g.row.checkRow(ctx)
	}
	if err != nil {
		return answer, err
	}
	limited, cancel := r.withTimeout(ctx)
	defer cancel()
	model, err := t.Models.Open(limited, caller, g.Model)
	if err != nil {
		return answer, err
	}
	prompt := modelapi.Prompt{NoToolCalls: !g.mayCall(), NoTruncation: g.Parts != "",
		ShowReasoning: g.Reasoning}
	if g.Schema != "" {
		prompt.Schema = []byte(g.Schema)
	}
	var files memory.Account
	defer files.Close()
	if prompt.Messages, err = g.withFiles(limited, modelapi.API(model.API), &files); err != nil {
		return answer, err
	}
	for _, ref := range g.Tools {
		var tool modelapi.Tool
		if name := toolName(r.namespace(), ref); isFlowTool(g.FlowGenerate, ref) {
			tool, err = t.describeFlowTool(name)
		} else {
			tool, _, err = model.Tool(name)
		}
		if err != nil {
			return answer, err
		}
		prompt.Tools = append(prompt.Tools, tool)
	}
	if !r.callPaid {
		if err := model.Charge(limited, 1); err != nil {
			return answer, err
		}
	}
	answer, unanswered, err := g.streamAnswer(ctx, modelapi.API(model.API), prompt, model.Generate)
	t.mu.Lock()
	r.callPaid = unanswered
	t.mu.Unlock()
	if failure, ok := errors.AsType[*modelapi.Error](err); ok && ctx.Err() == nil {
		err = g.modelFailure(failure, model.Fault(failure))
	}
	return answer, err
}

// streamAnswer makes one request, and adds its text and usage to the conversation. unanswered
// reports whether the request has failed before the model began to work on it.
func (g *generation) streamAnswer(ctx context.Context, api modelapi.API, prompt modelapi.Prompt,
	generate func(context.Context, modelapi.Prompt, func(modelapi.Delta) error) (
		modelapi.Answer, error),
) (answer modelapi.Answer, unanswered bool, err error) {
	text, reasoning := textstream.NewBuffer(g.Text), g.newReasoningWriter()
	g.row.beforeAppend = reasoning.write
	ownTimeout := g.run.of.hasOwnTimeout()
	mayHoldCall := api.SendsCallsWhole() && len(prompt.Tools) > 0 && !prompt.NoToolCalls
	err = g.row.copyWhile(ctx, text, func(ctx context.Context) (err error) {
		ctx, silence, stop := textstream.WatchSilence(ctx, g.run.of.Timeout)
		defer stop()
		began := false // the text of this message
		await := func(thinking bool) {
			// Many APIs send nothing at all while the model thinks.
			if silence.Restart(); thinking || (!began || mayHoldCall) && !ownTimeout {
				silence.Extend(thinkingTimeout)
			}
		}
		await(false)
		answer, err = generate(ctx, prompt, func(d modelapi.Delta) error {
			reasoning.add(d)
			if !began && d.Text != "" && g.Text != "" {
				d.Text = chat.TextSeparator + d.Text
			}
			began = began || d.Text != ""
			await(d.Thinking)
			return text.Append(d.Text)
		})
		if err != nil && errors.Is(context.Cause(ctx), textstream.ErrExtensionEnded) {
			err = flowrun.Permanent(fault.New(fault.ModelUnavailable, "model %s sent nothing for %s; "+
				"lower its reasoning effort, or raise the flow's timeout", g.Model, thinkingTimeout))
		}
		unanswered = err != nil && answer.Usage == (modelapi.Usage{}) && ctx.Err() == nil
		return err
	})
	if g.reasoning = ""; err != nil {
		g.reasoning = reasoning.text()
	}
	g.Text = text.Text()
	g.InputTokens += answer.Usage.InputTokens
	g.OutputTokens += answer.Usage.OutputTokens
	g.CachedTokens += answer.Usage.CachedTokens
	return answer, unanswered, err
}

// modelFailure returns err in the form that makes stream.judge follow the provider's advice.
func (g *generation) modelFailure(failure *modelapi.Error, err error) error {
	if !fault.Is(err, fault.ModelUnavailable) {
		return flowrun.Permanent(err)
	}
	return &httpcall.StatusError{Err: err, Status: failure.Status, RetryAfter: failure.RetryAfter,
		UserWaits: g.Parts != ""}
}

// modelCaller returns who calls the model: the flow with its rights, at the cost of its payer.
func (g *generation) modelCaller() (engine.ModelCaller, error) {
	id, err := g.stream.identity(g.run)
	if err == nil {
		err = g.checkAsker()
	}
	return engine.ModelCaller{Rights: id, Payer: id}, err
}
