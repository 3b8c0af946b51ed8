package flows

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/flows/internal/chat"
	"github.com/kalamdb/kalamdb-go/flows/internal/textstream"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// The turn of a step is what follows the selected messages in its conversation. The PARTS column
// only shows the turn. Retries and fallbacks continue from the run, which no user can write.

// failedTurnPrefix begins the name under which a run keeps a turn for a fallback step.
const failedTurnPrefix = flowrun.ConversationPrefix + "FAILED/"

// checkPartsColumn fails unless the step has no PARTS, or they can be written.
func checkPartsColumn(tables *catalog.Snapshot, ns ident.NamespaceID, g *ast.FlowGenerate) error {
	if g.Parts == "" {
		return nil
	}
	t, err := streamTable(tables, ns, &g.Into)
	if err != nil {
		return err
	}
	if at := t.Column(g.Parts); at < 0 || t.Columns[at].Type.Kind != value.JSON {
		return flowrun.Permanent(fault.New(fault.InvalidParameter, "PARTS needs a JSON column, and "+
			"%s.%s is not one; add one with ALTER TABLE", t.FullName(), g.Parts))
	}
	return nil
}

// startTurn is start for a step with PARTS. It continues a turn that has failed in the same row.
func (g *generation) startTurn(ctx context.Context, id session.Identity) (err error) {
	err = checkPartsColumn(g.stream.Catalog.Snapshot(), g.run.namespace(), g.FlowGenerate)
	if err == nil {
		g.RowKey, err = g.row.readKey(ctx)
	}
	if err != nil {
		return err
	}
	var failed chat.Conversation
	if err := failed.Read(g.run.Outputs[g.failedTurnName()]); err != nil {
		return err
	}
	if err := g.claimRow(ctx, chat.PartsOf(failed.History, failed.Decisions)); err != nil {
		return err
	}
	if failed.Original == nil {
		if err = g.start(ctx, id); err == nil {
			g.TurnStart = len(g.History)
		}
		return err
	}
	g.Original = failed.Original
	if g.Label == "" {
		g.ToolLabel = cmp.Or(failed.ToolLabel, g.ToolLabel)
	}
	if err := g.selectMessages(ctx, id); err != nil {
		return err
	}
	for i, m := range failed.History {
		if g.Schema != "" && m.Role == modelapi.RoleAssistant { // as in askForSchema
			failed.History[i] = m.WithText("")
		}
	}
	g.TurnStart, g.History = len(g.History), append(g.History, failed.History...)
	g.Text = chat.TextOfTurn(failed.History)
	g.Decisions, g.Rewrites = failed.Decisions, failed.Rewrites
	if g.Rewrites {
		return nil
	}
	return g.overwrite(ctx, g.Text)
}

// failedTurnName has the row as a hash, because an erasure doesn't look at names.
func (g *generation) failedTurnName() string {
	row := []string{string(cmp.Or(g.Into.Table.Namespace, g.run.namespace())),
		string(g.Into.Table.Name), strings.ToLower(g.Parts)}
	for _, c := range g.RowKey {
		row = append(row, *cmp.Or(c.Text, new("")))
	}
	return fmt.Sprintf("%s%x", failedTurnPrefix, sha256.Sum256(fmt.Appendf(nil, "%q", row)))
}

// handOver keeps the turn of a failed step for a fallback, and removes it after any other end.
func (g *generation) handOver(finish modelapi.FinishReason) error {
	switch {
	case g.TurnStart == 0:
		return nil
	case finish != finishError:
		g.stream.mu.Lock()
		defer g.stream.mu.Unlock()
		g.stream.dropOutput(g.run, g.failedTurnName())
		return nil
	}
	return g.put(g.failedTurnName(), &chat.Conversation{History: g.ClosedTurn(g.calling),
		Decisions: g.Decisions, ToolLabel: g.ToolLabel, Original: g.Original,
		Rewrites: g.Rewrites}, false)
}

// writeParts shows the turn in the row, followed by the model's last message if there is one. A
// stop is noticed by the next check of the row.
func (g *generation) writeParts(ctx context.Context, last ...modelapi.Message) error {
	if g.Parts == "" {
		return nil
	}
	parts := chat.PartsOf(append(g.Turn(), last...), g.Decisions)
	return g.row.setParts(ctx, g.Parts, g.withTurnID(parts))
}

// setParts sets a column, unless it has those parts or the row is gone.
func (w *textWriter) setParts(ctx context.Context, column string, parts []chat.Part) error {
	text, err := json.Marshal(parts)
	if err != nil {
		return err
	}
	w.partsBytes = len(text)
	table, _ := textstream.TargetNames(w.target)
	column, param := dialect.QuoteIdent(column), fmt.Sprintf("CAST($%d AS JSON)", len(w.params)+1)
	return ignoreRowGone(w.update(ctx, "UPDATE "+table+" SET "+column+" = "+param+" WHERE "+w.where+
		" AND NOT ("+column+" <=> "+param+")", string(text)))
}

// closeParts writes the last parts of a turn that was stopped or has failed. It returns only an
// error that another attempt may not have, since any other would hide why the turn ended.
func (g *generation) closeParts(ctx context.Context, id session.Identity) error {
	if g.RowKey == nil || g.Parts == "" {
		return nil
	}
	err := ignoreRowGone(g.writeClosedTurn(ctx, id))
	if err != nil && (isRefusal(err) || errors.As(err, new(errStuck))) {
		g.stream.Logger.Warn("the last parts of a turn were refused", "flow", g.run.Name,
			"run", g.run.ID, "code", codeOfFailure(err))
		return nil
	}
	return err
}

func (g *generation) writeClosedTurn(ctx context.Context, id session.Identity) error {
	w, err := g.reopenRow(ctx, id)
	if err != nil || g.TurnStart == 0 {
		return err
	}
	text, err := w.read(ctx)
	if err != nil {
		return err
	}
	turn := g.ClosedTurn(g.calling)
	if strings.HasPrefix(g.Text, text) {
		turn = append(turn, unfinishedMessage(g.reasoning, chat.TextAfter(turn, text)))
	}
	return w.setParts(ctx, g.Parts, g.withTurnID(chat.PartsOf(turn, g.Decisions)))
}
