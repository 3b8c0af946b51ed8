package model

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// A request may start while the used and reserved tokens are below each limit. It reserves as many
// as it can use, so only the last request goes beyond a limit, but never more than its payer's
// whole limit. A request whose input alone exceeds a whole limit never starts. See
// docs/adr/0123-model-tokens.md.

const (
	bytesPerToken = 4 // for estimates; a reservation assumes 1
	// maxReported keeps a provider's absurd count from overflowing a sum.
	maxReported = 1 << 32
	// A caller waits for a settlement for settleWait. It is tried for settleTime.
	settleWait = 5 * time.Second
	settleTime = time.Hour
)

func estimateTokens(bytes int) int64 { return int64(bytes+bytesPerToken-1) / bytesPerToken }

// withEstimates completes the usage of a request that the model has worked on.
func withEstimates(u modelapi.Usage, inputBytes, uncountedBytes int) modelapi.Usage {
	return modelapi.Usage{
		InputTokens:  min(cmp.Or(max(u.InputTokens, 0), estimateTokens(inputBytes)), maxReported),
		OutputTokens: min(max(u.OutputTokens, estimateTokens(uncountedBytes)), maxReported),
		CachedTokens: max(min(u.CachedTokens, u.InputTokens, maxReported), 0), // never estimated
	}
}

// Prepare must precede a statement that sets options of a model. If they give it a cap, the tokens
// that it has used today without one count against that.
func (s *Service) Prepare(ctx context.Context, name string, options map[string]string) error {
	if options["daily_tokens"] == "" {
		return nil
	}
	var d Definition
	if _, err := s.deps.Tables.Get(catalog.KeptModels, name, &d); err != nil || d.DailyTokens > 0 {
		return err
	}
	e := entry{Owner: capOwner(name), Model: name, At: s.deps.Now()}
	rows, err := s.ledger.list(ctx, selection{First: dayOf(e.At), Last: dayOf(e.At)})
	for _, r := range rows {
		if r.Model == name {
			e.AtLeast += r.Total
		}
	}
	if err == nil && e.AtLeast > 0 {
		_, err = s.ledger.post(ctx, e)
	}
	return err
}

// callerEntry and capEntry return the reservations of a request, without its model, time and id.
func (h *Handle) callerEntry(tokens int64) entry {
	if owner := h.caller.budget(); owner != "" {
		return entry{Owner: owner, Tokens: tokens, Limit: int64(h.service.deps.TokensPerDay)}
	}
	return entry{Owner: serverOwner, Tokens: tokens}
}

func (h *Handle) capEntry(tokens int64) entry {
	return entry{Owner: capOwner(h.Name), Tokens: tokens, Limit: int64(h.DailyTokens)}
}

// FitsUserLimit reports whether an input of this size is within a user's tokens for a whole day.
func (s *Service) FitsUserLimit(inputBytes int) bool {
	return s.deps.TokensPerDay <= 0 || estimateTokens(inputBytes) <= int64(s.deps.TokensPerDay)
}

func (h *Handle) fitsCap(inputBytes int) bool {
	return h.DailyTokens <= 0 || estimateTokens(inputBytes) <= int64(h.DailyTokens)
}

// CheckInput refuses an input that alone exceeds the caller's daily limit or the model's cap. Such
// a request would count in full if it were stopped before the provider refused it.
func (h *Handle) CheckInput(inputBytes int) *modelapi.Error {
	var limit string
	switch {
	case h.caller.budget() != "" && !h.service.FitsUserLimit(inputBytes):
		limit = fmt.Sprintf("the %d that a user may use in a day (limits.user.model_tokens)",
			h.service.deps.TokensPerDay)
	case !h.fitsCap(inputBytes):
		limit = "the model may use in a day (daily_tokens)"
	default:
		return nil
	}
	h.service.limited.Add(1)
	err := fault.New(fault.InvalidParameter, "the input for model %s has about %d tokens, more than "+
		"%s; send less text or a smaller file, or raise that limit", h.Name,
		estimateTokens(inputBytes), limit)
	return &modelapi.Error{Kind: modelapi.TooLarge, BadInput: true, Message: err.Message,
		Err: detail.WithReason(err, detail.ModelContextFull)}
}

// checkTokens refuses the caller if a limit is reached. It only reads, so a flood writes nothing.
func (h *Handle) checkTokens(ctx context.Context) error {
	s, now := h.service, h.service.deps.Now()
	for _, e := range []entry{h.capEntry(0), h.callerEntry(0)} {
		if e.Limit <= 0 {
			continue
		}
		b, err := s.ledger.balanceOf(ctx, e.Owner, now)
		if err != nil {
			return err
		}
		if err := h.refusal(e.Owner, b.waitFor(e.Limit, now)); err != nil {
			return err
		}
	}
	return nil
}

// refusal returns the error for an owner's limit, or nil if there is no need to wait.
func (h *Handle) refusal(owner ident.UserID, wait time.Duration) error {
	if wait == 0 {
		return nil
	}
	h.service.limited.Add(1)
	if strings.HasPrefix(string(owner), capPrefix) {
		return limitError("model "+h.Name+" has no tokens left for today (daily_tokens)", wait)
	}
	return limitError("too many model tokens today (limits.user.model_tokens)", wait)
}

func limitError(message string, wait time.Duration) error {
	err := fault.New(fault.RateLimitExceeded, "%s; try again in %s", message,
		max(wait.Round(time.Second), time.Second))
	err.RetryAfter = wait
	return detail.WithReason(err, detail.ModelCallLimit)
}

// reserve stores the reservations of one request, for its payers and the model's cap. The caller
// must then call settle, which divides the usage among the payers in proportion to their Tokens.
func (h *Handle) reserve(ctx context.Context, payers ...entry) (
	settle func(modelapi.Usage), err error,
) {
	s, charged := h.service, h.charged
	h.charged = 0
	var total, reserved int64
	entries := slices.Clone(payers)
	for i := range entries {
		e := &entries[i]
		if total += e.Tokens; e.Limit > 0 { // else one request could hold several users' part of the cap
			e.Tokens = min(e.Tokens, e.Limit)
		}
		reserved += e.Tokens
	}
	if h.DailyTokens > 0 {
		entries = append(entries, h.capEntry(reserved))
	}
	id, now, errs := rand.Text()[:13], s.deps.Now(), make([]error, len(entries))
	var posts sync.WaitGroup
	for i := range entries {
		// The cap waits for the user's limit. Otherwise a burst of one user's requests would fill it
		// until their reservations were taken back, and other users would be refused meanwhile.
		if i == len(payers) && payers[0].Limit > 0 {
			if posts.Wait(); cmp.Or(errs...) != nil {
				entries = entries[:i]
				break
			}
		}
		e := &entries[i]
		e.Model, e.At, e.ID = h.Name, now, id
		posts.Go(func() {
			wait, err := s.ledger.post(ctx, *e)
			errs[i], e.Spent = cmp.Or(err, h.refusal(e.Owner, wait)), new(spending)
		})
	}
	posts.Wait()
	if err := cmp.Or(errs...); err != nil {
		s.settle(entries, settleWait)
		if charged > 0 && fault.Is(err, fault.RateLimitExceeded) { // others took the last tokens
			err = cmp.Or(s.budgets.charge(ctx, charge{Owner: h.caller.budget(), Calls: -charged}), err)
		}
		return nil, err
	}
	return func(u modelapi.Usage) {
		s.countTokens(u)
		var before int64
		for i, e := range entries {
			share := total // the cap gets the whole usage
			if i < len(payers) {
				share = payers[i].Tokens
			}
			part := func(n int64) int64 { return n*(before+share)/total - n*before/total }
			*e.Spent = spending{1, part(u.InputTokens), part(u.OutputTokens), part(u.CachedTokens)}
			before += share
		}
		s.settle(entries, settleTime)
	}, nil
}

func (s *Service) countTokens(u modelapi.Usage) {
	s.inputTokens.Add(u.InputTokens)
	s.outputTokens.Add(u.OutputTokens)
	s.cachedTokens.Add(u.CachedTokens)
}

// settle posts entries, even if their request was cancelled. If a shard is not available, that goes
// on in the background, where it can't pile up because the shard takes no new reservations.
func (s *Service) settle(entries []entry, patience time.Duration) {
	done := make(chan struct{}, len(entries))
	s.mu.Lock()
	if s.life.Err() != nil {
		entries = nil
	}
	for _, e := range entries {
		s.settling.Go(func() {
			ctx, cancel := context.WithTimeout(s.life, patience)
			defer cancel()
			_, err := s.ledger.post(ctx, e)
			for err != nil && retry.Sleep(ctx, retry.Jitter(time.Second)) == nil {
				_, err = s.ledger.post(ctx, e)
			}
			if err != nil {
				s.deps.Logger.Warn("the tokens of a request to a model stay reserved for the day",
					"model", e.Model, "error", err)
			}
			done <- struct{}{}
		})
	}
	s.mu.Unlock()
	timeout := time.After(settleWait)
	for range entries {
		select {
		case <-done:
		case <-timeout:
			return
		}
	}
}
