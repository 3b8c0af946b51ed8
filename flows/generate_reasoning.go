package flows

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/flows/internal/chat"
	"github.com/kalamdb/kalamdb-go/flows/internal/textstream"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// Each write of the reasoning stores all parts, and sends them to subscribers. The pause after it
// grows with their size, so that the cost of a request is linear in its time.
const (
	minReasoningPause       = 250 * time.Millisecond
	reasoningBytesPerSecond = 16 << 10
)

// reasoningWriter shows the reasoning of one request in the parts, for a step WITH REASONING. The
// complete message replaces what it has written.
type reasoningWriter struct {
	generation *generation

	// These belong to the run's worker.
	written reasoningProgress
	next    time.Time

	mu struct {
		sync.Mutex
		text strings.Builder
		done bool // the answer's text has begun since
	}
}

type reasoningProgress struct {
	text string
	done bool
}

func (g *generation) newReasoningWriter() *reasoningWriter {
	return &reasoningWriter{generation: g}
}

// add is called by the goroutine that reads the response.
func (w *reasoningWriter) add(d modelapi.Delta) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.generation.Reasoning && w.mu.text.Len() < textstream.MaxBytes {
		w.mu.text.WriteString(d.Reasoning)
		w.mu.done = w.mu.done || d.Text != "" && w.mu.text.Len() > 0
	}
}

func (w *reasoningWriter) progress() reasoningProgress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return reasoningProgress{w.mu.text.String(), w.mu.done}
}

func (w *reasoningWriter) text() string { return w.progress().text }

// write updates the parts if that is due.
func (w *reasoningWriter) write(ctx context.Context) error {
	g, now := w.generation, w.progress()
	if now.done == w.written.done &&
		(len(now.text) == len(w.written.text) || time.Now().Before(w.next)) {
		return nil
	}
	parts := chat.PartsOf(append(g.Turn(), unfinishedMessage(now.text, "")), g.Decisions)
	if !now.done {
		parts[len(parts)-1].State = stateStreaming
	}
	err := g.row.setParts(ctx, g.Parts, g.withTurnID(parts))
	w.written, w.next = now, time.Now().Add(max(minReasoningPause, g.run.of.StreamInterval,
		time.Duration(g.row.partsBytes)*time.Second/reasoningBytesPerSecond))
	return err
}

// unfinishedMessage returns a message whose reasoning is shown, and never sent to a model.
func unfinishedMessage(reasoning, text string) modelapi.Message {
	m := modelapi.Message{Role: modelapi.RoleAssistant, Text: text}
	if reasoning != "" {
		m.Thoughts = []modelapi.Thought{{Text: reasoning}}
	}
	return m
}
