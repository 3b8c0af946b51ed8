package flows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const (
	maxCallsPerRound = 16
	// maxToolResultBytes is below the 64 KiB that are saved for a repeated request.
	maxToolResultBytes = 32 << 10
)

// toolName returns the full name of a tool's procedure, in a flow of a namespace.
func toolName(ns ident.NamespaceID, tool ast.ProcedureRef) string {
	return string(cmp.Or(tool.Namespace, ns)) + "." + tool.Name
}

// callTools makes the calls of the model's last message that have no result yet. If the
// conversation is resumed, an earlier attempt may have sent the first of them.
func (g *generation) callTools(ctx context.Context, resumed bool) error {
	calls, answered := g.pendingCalls()
	if answered == len(calls) {
		return nil
	}
	for i := answered; i < len(calls); i++ {
		result := modelapi.Message{Role: modelapi.RoleTool, CallID: calls[i].ID}
		text, refused, err := g.callTool(ctx, calls[i], i, resumed && i == answered)
		if errors.As(err, new(errWait)) {
			return g.watchRow(ctx, err)
		}
		if err != nil {
			return err
		}
		if result.Text, result.IsError = text, refused != ""; result.IsError {
			result.Text = fault.Excerpt(refused, maxErrorBytes)
		}
		g.History, g.ToolCalls, g.calling = append(g.History, result), g.ToolCalls+1, false
		if i < maxCallsPerRound { // the refusals of further calls are the same in each attempt
			if err := g.save(); err != nil {
				return err
			}
		}
		if i < maxCallsPerRound || i == len(calls)-1 {
			if err := g.writeParts(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// callTool makes call number n of a round. refused is an error for the model, which means that the
// call has had no effect. After err, that is unknown.
func (g *generation) callTool(ctx context.Context, call modelapi.ToolCall, n int, repeated bool) (
	result, refused string, err error,
) {
	t, r := g.stream, g.run
	at := slices.IndexFunc(g.Tools, func(p ast.ProcedureRef) bool { return p.Name == call.Name })
	switch {
	case r.Child != "":
		return g.awaitFlow()
	case n >= maxCallsPerRound:
		return "", fmt.Sprintf("not called: at most %d calls at a time", maxCallsPerRound), nil
	case at < 0:
		return "", fmt.Sprintf("there is no tool named %.64q", call.Name), nil
	}
	tool := g.Tools[at]
	if refused, err := g.awaitApproval(ctx, tool, call, n); refused != "" || err != nil {
		return "", refused, err
	}
	if g.RunID != r.ID { // the request's record is not in a backup
		return "The server was restored from a backup during this call, so it is unknown whether " +
			"the call took effect. Don't repeat it without checking.", "", nil
	}
	if err := t.pay(r); err != nil {
		return "", "", err
	}
	ctx, cancel := r.withTimeout(ctx)
	defer cancel()
	if err := t.Log.Barrier(ctx, ident.SystemShard); err != nil { // for the user's account
		return "", "", err
	}
	asker, denied, err := t.asker(r)
	if err = cmp.Or(err, denied); err == nil {
		err = g.row.checkRow(ctx)
	}
	if err != nil {
		return "", "", err
	}
	if g.calling = true; isFlowTool(g.FlowGenerate, tool) {
		return g.callFlow(tool, call, n, asker)
	}
	return g.callProcedure(ctx, tool, call, n, asker, repeated)
}

// toolCallKey identifies call number n of the current round within the run.
func (g *generation) toolCallKey(n int) string {
	return fmt.Sprintf("%s/tool/%d/%d", g.run.stepKey(), g.ToolRounds, n)
}

func argumentsOf(call modelapi.ToolCall) string {
	return cmp.Or(strings.TrimSpace(call.Arguments), "{}")
}

func (g *generation) callProcedure(ctx context.Context, tool ast.ProcedureRef,
	call modelapi.ToolCall, n int, asker session.Identity, repeated bool,
) (result, refused string, err error) {
	t, r := g.stream, g.run
	refused, err = t.Models.CheckToolArguments(toolName(r.namespace(), tool), call.Arguments)
	if refused != "" || err != nil {
		return "", refused, err
	}
	err = t.Run(ctx, asker, exec.Request{
		SQL: "CALL " + dialect.QuoteIdent(string(cmp.Or(tool.Namespace, r.namespace()))) + "." +
			dialect.QuoteIdent(tool.Name) + " USING ($1)",
		Params:    []value.Value{value.NewText(argumentsOf(call))},
		Namespace: r.namespace(), Depth: r.Event.Depth + 1, Retry: repeated, Label: g.ToolLabel,
		RequestID: flowrun.RequestPrefix + r.ID + "/" + g.toolCallKey(n),
	}, func(res *exec.Result) (err error) {
		t.unpaid.Add(res.Affected / rowsPerRequest)
		result, err = toolResult(ctx, res)
		return err
	})
	if err != nil && ctx.Err() == nil && isRefusal(err) {
		return "", fault.From(err).Message, nil
	}
	return result, "", err
}

// isRefusal reports whether an error of a CALL is its outcome, and not a failure of the server.
func isRefusal(err error) bool {
	code := fault.CodeOf(err)
	return detail.ReasonOf(err) == detail.ModelCallLimit ||
		!code.Info().Retryable && code != fault.Internal && code != fault.Corruption
}

// toolResult returns the result of a CALL as JSON, followed by a note if rows are missing.
func toolResult(ctx context.Context, res *exec.Result) (string, error) {
	if res.Rows == nil || len(res.Columns) == 0 {
		return fmt.Sprintf(`{"affected":%d}`, res.Affected), nil
	}
	text, incomplete := []byte("["), lostRows(res)
	for {
		row, err := res.Rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return "", err
		}
		end := len(text)
		if end > 1 {
			text = append(text, ',')
		}
		if text = appendRow(text, res, row); len(text) > maxToolResultBytes {
			if end == 1 { // an empty array would say that nothing was found
				return fault.Excerpt(string(text), maxToolResultBytes) + resultIsCut, nil
			}
			text, incomplete = text[:end], true
			break
		}
	}
	if text = append(text, ']'); incomplete {
		text = append(text, resultIsCut...)
	}
	return string(text), nil
}

// appendRow appends a row as a JSON object.
func appendRow(text []byte, res *exec.Result, row []value.Value) []byte {
	text = append(text, '{')
	for i := range res.Columns {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(value.AppendJSONString(text, res.Columns[i].Name), ':')
		var err error
		if text, err = value.AppendJSON(text, row[i]); err != nil { // such as a date in the year 0
			text = value.AppendJSONString(text, row[i].Text())
		}
	}
	return append(text, '}')
}
