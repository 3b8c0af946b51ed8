package flows

import (
	"context"
	"errors"
	"slices"
	"strings"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/flows/internal/chat"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// The column of a GENERATE step may already have a text, the original. In every attempt MESSAGES
// reads that text, and never a part of an earlier attempt's answer.
//
// If the model is sent the original, the step is a rewrite, as in proofreading. The original may be
// the user's only copy, so it stays in the row until one write replaces it with a complete answer.
// Streaming and putting it back was rejected, since a run that is cancelled or dropped can't.
//
// Any other original, such as a placeholder or an earlier answer, is stored in the run, and the
// answer is streamed over it. A failed attempt puts it back, and so does the attempt after a crash.

// start selects the messages of a new conversation, and empties the column unless it is rewritten.
func (g *generation) start(ctx context.Context, id session.Identity) (err error) {
	stored := g.Original != nil
	if !stored {
		text, err := g.row.read(ctx)
		if err != nil {
			return err
		}
		g.Original = &text
	} else if *g.Original != "" {
		if err := g.overwrite(ctx, *g.Original); err != nil {
			return err
		}
	}
	if *g.Original != "" {
		if err := g.selectMessages(ctx, id); err != nil || g.Rewrites {
			return err
		}
	}
	if !stored {
		// Without the messages, so that a retry selects them again.
		if err := g.store(&chat.Conversation{Original: g.Original}, false); err != nil {
			return err
		}
	}
	if err := g.overwrite(ctx, ""); err != nil {
		return err
	}
	if *g.Original != "" {
		return g.detectRewrite(ctx, id)
	}
	return g.selectMessages(ctx, id) // which reads '' instead of NULL
}

// detectRewrite selects the messages again once the column is empty. If they differ, the query has
// read the original in a form that containsText can't recognize, such as base64, so it is put back.
func (g *generation) detectRewrite(ctx context.Context, id session.Identity) error {
	messages, files, omitted := g.History, g.Files, g.OmittedTurns
	g.History = nil
	failed := g.selectMessages(ctx, id) != nil // as when nothing is left to answer
	// Only by length, since a message may have the current time.
	sameSize := func(a, b modelapi.Message) bool { return len(a.Text) == len(b.Text) }
	g.Rewrites = failed || !slices.EqualFunc(messages, g.History, sameSize)
	if g.History, g.Files, g.OmittedTurns = messages, files, omitted; !g.Rewrites {
		return nil
	}
	err := g.restoreOriginal(ctx)
	g.overwrote = err != nil
	return err
}

func (g *generation) overwrite(ctx context.Context, text string) error {
	g.overwrote = true
	return g.row.reset(ctx, text)
}

// resetText replaces the text of the latest request.
func (g *generation) resetText(ctx context.Context, text string) error {
	unchanged := g.Rewrites || g.Text == text
	if g.Text = text; unchanged {
		return nil
	}
	return g.overwrite(ctx, text)
}

// classifyOriginal decides from the selected messages whether the step is a rewrite. If they end
// with the answer that is being replaced, it removes that.
func (g *generation) classifyOriginal() {
	switch last := chat.LastTurn(g.History); {
	case *g.Original == "" || last < 0:
	case g.History[last].Role == modelapi.RoleAssistant:
		g.History = slices.Delete(g.History, last, last+1)
	default:
		g.Rewrites = g.bindsOriginal() || containsText(g.History, *g.Original)
	}
}

// bindsOriginal reports whether MESSAGES gets the original as a value, such as NEW.body.
func (g *generation) bindsOriginal() bool {
	_, params, err := g.stream.bindStatement(g.run, g.Messages) // the query has reported any error
	isOriginal := func(v value.Value) bool { return v.Str() == *g.Original }
	return err == nil && slices.ContainsFunc(params, isOriginal)
}

// containsText reports whether a message has the beginning or the end of a text, which an earlier
// step may have shortened or reformatted. A short text must be there with its punctuation, or a
// placeholder such as "Thinking..." would match ordinary words.
func containsText(messages []modelapi.Message, text string) bool {
	const sampleBytes = 32
	text = jsonUnescaper.Replace(strings.TrimSpace(text))
	normalize, letters := lettersAndDigits, len(lettersAndDigits(text))
	if letters < sampleBytes {
		normalize = strings.ToLower
	}
	text = normalize(text)
	n := min(len(text), sampleBytes)
	return letters > 0 && slices.ContainsFunc(messages, func(m modelapi.Message) bool {
		if m.Role == modelapi.RoleAssistant && letters < sampleBytes { // another answer's placeholder
			return false
		}
		sent := normalize(jsonUnescaper.Replace(m.Text))
		return strings.Contains(sent, text[:n]) || strings.Contains(sent, text[len(text)-n:])
	})
}

var jsonUnescaper = strings.NewReplacer(`\n`, "\n", `\r`, "\r", `\t`, "\t", `\"`, `"`)

func lettersAndDigits(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, text)
}

// replaceOriginal ends a rewrite. It returns errRowGone if somebody has edited the text meanwhile.
func (g *generation) replaceOriginal(ctx context.Context, finish modelapi.FinishReason) error {
	if finish != modelapi.FinishStop || strings.TrimSpace(g.Text) == "" {
		return nil
	}
	if g.Finish == "" { // or the attempt after a crash would rewrite the answer
		g.Finish = finish
		if err := g.save(); err != nil {
			return err
		}
	}
	return g.row.replace(ctx, *g.Original, g.Text)
}

// restoreOriginal puts the original back after a failed attempt.
func (g *generation) restoreOriginal(ctx context.Context) error {
	if !g.overwrote || g.Original == nil || *g.Original == "" {
		return nil
	}
	switch err := g.row.reset(ctx, *g.Original); {
	case errors.Is(err, errRowGone):
		return nil
	case err != nil || g.ToolRounds > 0:
		return err
	}
	return g.store(new(chat.Conversation), false) // the text may be edited before the next attempt
}
