package signup

// These tests are in the package because folding, queues and the layout of tokens are not exported.

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/ratelimit"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// The search for spellings relies on these properties, which a new version of Unicode could break.
func TestFold_EveryRune_system(t *testing.T) {
	t.Parallel()
	for i, e := range equivalences {
		changed := make(map[rune]bool)
		for _, c := range e.changed() {
			changed[c.r] = true
		}
		for r := rune(0); r <= unicode.MaxRune; r++ {
			if folded := e.fold(string(r)); (folded != string(r)) != changed[r] && utf8.ValidRune(r) {
				t.Fatalf("equivalence %d: %U folds to %+q; listed as changed: %v", i, r, folded, changed[r])
			}
		}
	}
	for _, c := range equivalences[0].changed() {
		if folded := fold(string(c.r)); folded == "" || fold(folded) != folded {
			t.Fatalf("%U folds to %+q and then to %+q", c.r, folded, fold(folded))
		}
	}
}

func TestService_ResetQueueIsBounded(t *testing.T) {
	t.Parallel()
	s := &Service{
		opts:         Options{SendMail: func(context.Context, string, string, string) error { return nil }},
		mailRequests: ratelimit.New(100, time.Hour, time.Now), resetRequests: make(chan struct{}, 1),
	}
	s.resetRequests <- struct{}{}
	if err := s.RequestReset(t.Context(), "192.0.2.1", "ben@example.com"); !fault.Is(err, fault.RateLimitExceeded) {
		t.Errorf("with a full queue: %v", err)
	}
}

// leapfrog searches sorted ids as idRange.search searches keys.
func leapfrog(sorted []string, names *spellings) (found []string, seeks int) {
	for from, more := names.after(""); more; seeks++ {
		i, _ := slices.BinarySearch(sorted, from)
		if i == len(sorted) {
			break
		}
		if names.include(sorted[i]) {
			found = append(found, sorted[i])
		}
		from, more = names.after(sorted[i])
	}
	return found, seeks
}

func TestSpellings_FindWhatAScanFinds(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	letters := []rune("sSſßẞeEéÉẹ\u0301\u0323\u0345ιᾳαfiﬁKk\u212aｋ가\u1100\u1161øoæaйи$€")
	ids := make([]string, 5000)
	for i := range ids {
		for range 1 + r.IntN(4) {
			ids[i] += string(letters[r.IntN(len(letters))])
		}
	}
	sorted := slices.Compact(slices.Sorted(slices.Values(ids)))
	for _, e := range equivalences {
		byFold := make(map[string][]string)
		for _, id := range sorted {
			byFold[e.fold(id)] = append(byFold[e.fold(id)], id)
		}
		for _, id := range ids[:300] {
			if got, _ := leapfrog(sorted, e.spellingsOf(id)); !slices.Equal(got, byFold[e.fold(id)]) {
				t.Fatalf("%+q: found %+q, want %+q", id, got, byFold[e.fold(id)])
			}
		}
	}
}

func TestSpellings_SkipMostIDs(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	ids := make([]string, 100_000)
	for i := range ids {
		id := make([]byte, 10)
		for j := range id {
			id[j] = letters[r.IntN(len(letters))]
		}
		ids[i] = string(id)
	}
	slices.Sort(ids)
	for _, names := range spellingsOf("alexandra") {
		if _, seeks := leapfrog(ids, names); seeks > 60 {
			t.Errorf("%d seeks among %d ids", seeks, len(ids))
		}
	}
}

func FuzzSpellings(f *testing.F) {
	f.Add("Straße", "STRASSE")
	f.Add("e\u0301\u0323", "Ẹ\u0301")
	f.Add("ana", "an\xff")
	f.Add("0", "\x000")
	f.Fuzz(func(t *testing.T, id, key string) {
		if _, err := parseNewID(id); err != nil {
			return
		}
		stored, _, _ := strings.Cut(key, "\x00") // as idRange.search reads a key
		for _, names := range spellingsOf(id) {
			found, _ := leapfrog([]string{stored}, names)
			if (found != nil) != names.include(stored) {
				t.Errorf("%+q among %+q: found %+q", id, stored, found)
			}
		}
	})
}

func FuzzParseToken(f *testing.F) {
	f.Add((&token{resetAction, "ana", 1, make([]byte, 32)}).encode())
	f.Add("reset_")
	f.Fuzz(func(t *testing.T, text string) {
		if parsed, err := parseToken(resetAction, text); err == nil && parsed.encode() != text {
			t.Errorf("%q is encoded as %q", text, parsed.encode())
		}
	})
}

func FuzzCheckEmail(f *testing.F) {
	f.Add("ana@example.com")
	f.Add("ana@example.com\r\nBcc: ben@example.com")
	f.Fuzz(func(t *testing.T, email string) {
		if checkEmail(email) == nil && (strings.ContainsAny(email, "\r\n <>,\"") || strings.Count(email, "@") != 1) {
			t.Errorf("%q is accepted", email)
		}
	})
}
