package model

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

const (
	// MaxTextBytes bounds a text to embed. It is about the 8,192 tokens that large models accept.
	MaxTextBytes = 32 << 10

	embedAttempts  = 3
	attemptTimeout = 20 * time.Second
	tryTimeout     = 3 * time.Second // of TRY_EMBED
	// maxRetryWait is the longest Retry-After that a statement waits for. The client gets longer ones.
	maxRetryWait = 5 * time.Second
)

var embedBackoff = retry.Backoff{Min: 200 * time.Millisecond, Max: time.Second}

var errNoResponse = fmt.Errorf("no response within %s", attemptTimeout)

// Embed returns the values of EMBED for texts that are not empty. Each text counts as one call,
// whether or not it succeeds, and however many attempts it takes.
func (s *Service) Embed(ctx context.Context, c Caller, name string, texts []string) (
	[]value.Value, error,
) {
	h, err := s.openEmbedder(ctx, c, name)
	if err != nil {
		return nil, err
	}
	return h.embedQueries(ctx, texts, embedAttempts)
}

// TryEmbed is Embed with one short attempt. If the model can be opened but gives no vectors, it
// logs the reason and returns NULLs.
func (s *Service) TryEmbed(ctx context.Context, c Caller, name string, texts []string) (
	[]value.Value, error,
) {
	h, err := s.openEmbedder(ctx, c, name)
	if err != nil {
		return nil, err
	}
	brief, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	vectors, err := h.embedQueries(brief, texts, 1)
	if err == nil || ctx.Err() != nil {
		return vectors, err
	}
	if !fault.Is(err, fault.RateLimitExceeded) && !fault.Is(err, fault.PayloadTooLarge) &&
		detail.ReasonOf(err) != detail.ModelContextFull { // no flood
		s.deps.Logger.Warn("TRY_EMBED returns NULL", "model", h.Name, "code", fault.CodeOf(err))
	}
	return slices.Repeat([]value.Value{value.NullValue}, len(texts)), nil
}

func (s *Service) openEmbedder(ctx context.Context, c Caller, name string) (*Handle, error) {
	h, err := s.Open(ctx, c, name)
	if err != nil {
		return nil, err
	}
	if h.Dimensions == 0 {
		return nil, fault.New(fault.InvalidParameter, "model %s has no dimensions, so it can't embed; "+
			"if it is a model for embeddings, a dba can run ALTER MODEL %[1]s SET (dimensions = n)", h.Name)
	}
	return h, nil
}

func (h *Handle) embedQueries(ctx context.Context, texts []string, attempts int) (
	[]value.Value, error,
) {
	for _, text := range texts {
		if len(text) > MaxTextBytes {
			return nil, fault.New(fault.PayloadTooLarge, "the text of EMBED is longer than %d bytes; "+
				"shorten or split it", MaxTextBytes)
		}
	}
	if refusal := h.CheckInput(totalBytes(texts)); refusal != nil {
		return nil, h.Fault(refusal)
	}
	if err := h.Charge(ctx, len(texts)); err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		vectors, err := h.Embed(ctx, texts, modelapi.Query)
		failure, ok := errors.AsType[*modelapi.Error](err)
		switch {
		case !ok:
			return vectors, err
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case !failure.Retryable || attempt == attempts || failure.RetryAfter > maxRetryWait:
			return nil, h.Fault(failure)
		}
		wait := max(failure.RetryAfter, retry.Jitter(embedBackoff.Delay(attempt)))
		if err := retry.Sleep(ctx, wait); err != nil {
			return nil, err
		}
	}
}

// Embed makes one attempt to embed texts, and counts their tokens but no call. If a request fails,
// the error is a *modelapi.Error, which [Handle.Fault] converts for the caller.
func (h *Handle) Embed(ctx context.Context, texts []string, purpose modelapi.Purpose) (
	all []value.Value, err error,
) {
	for len(texts) > 0 {
		batch := texts[:modelapi.BatchSize(texts)]
		vectors, err := h.embedBatch(ctx, batch, purpose, h.callerEntry(mostTokens(batch...)))
		if err != nil {
			return nil, err
		}
		all, texts = append(all, vectors...), texts[len(batch):]
	}
	return all, nil
}

// EmbedFor is Embed for one batch of documents, each with its payer. Only the model's cap can
// refuse it: [Handle.Charge] has checked the payers' limits, and one must not hold up the others.
func (h *Handle) EmbedFor(ctx context.Context, texts []string, payers []session.Identity) (
	[]value.Value, error,
) {
	if err := h.checkTokens(ctx); err != nil {
		return nil, err
	}
	if refusal := h.CheckInput(totalBytes(texts)); refusal != nil {
		return nil, refusal
	}
	shares := make(map[ident.UserID]entry)
	for i, text := range texts {
		e := h.PaidBy(payers[i]).callerEntry(mostTokens(text))
		shares[e.Owner] = entry{Owner: e.Owner, Tokens: shares[e.Owner].Tokens + e.Tokens}
	}
	return h.embedBatch(ctx, texts, modelapi.Document, slices.Collect(maps.Values(shares))...)
}

// BatchSize returns how many of the first texts fit into one call of EmbedFor, and at least one.
func (h *Handle) BatchSize(texts []string) int {
	n := modelapi.BatchSize(texts)
	for n > 1 && !h.fitsCap(totalBytes(texts[:n])) {
		n--
	}
	return n
}

func totalBytes(texts []string) (n int) {
	for _, text := range texts {
		n += len(text)
	}
	return n
}

// mostTokens allows for the tokens that some models put at both ends of a text.
func mostTokens(texts ...string) int64 { return int64(totalBytes(texts) + 2*len(texts)) }

func (h *Handle) embedBatch(
	ctx context.Context, texts []string, purpose modelapi.Purpose, payers ...entry,
) ([]value.Value, error) {
	settle, err := h.reserve(ctx, payers...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errNoResponse)
	defer cancel()
	s := h.service
	s.calls.Add(1)
	out, err := h.endpoint(h.secret).Embed(ctx, s.client, texts, purpose)
	failure, failed := errors.AsType[*modelapi.Error](err)
	if unusable := failed && failure.Status == 0 && !failure.Retryable; !failed || unusable ||
		ctx.Err() != nil {
		out.Usage = withEstimates(out.Usage, totalBytes(texts), 0)
	}
	if settle(out.Usage); err != nil {
		s.failures.Add(1)
		h.noteEmbedFailure(err, texts)
		return nil, err
	}
	vectors := make([]value.Value, len(out.Vectors))
	for i, v := range out.Vectors {
		if vectors[i], err = value.NewEmbedding(v); err != nil {
			return nil, err
		}
	}
	return vectors, nil
}
