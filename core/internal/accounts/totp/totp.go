// Package totp implements an account's second factor: the codes of RFC 6238, recovery codes, and
// the limit on guesses. Its functions compute the next state of a ddl.TOTP, which the caller
// stores. It has no state and no goroutines.
//
// A caller must store that state, on the condition that the account is unchanged, before it reveals
// whether a code was right. Only then does a code work once, and every guess count, on all nodes.
package totp

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/pquerna/otp/hotp"
	otp "github.com/pquerna/otp/totp"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

const (
	stepSeconds = 30
	driftSteps  = 1 // in each direction

	// pendingLifetime is the time in which a new key must be confirmed.
	pendingLifetime = time.Hour

	// After freeFailures wrong codes in a row, each one causes a wait that doubles up to maxWait.
	freeFailures = 4
	firstWait    = 30 * time.Second
	maxWait      = time.Hour

	recoveryCodes = 10
	// recoveryLength base32 characters hold 80 bits, which need no slow hash and no limit.
	recoveryLength = 16
	recoveryGroup  = 4
)

var (
	errWrongCode = fault.New(fault.InvalidCredentials, "the second factor's code is wrong or has "+
		"already been used; enter the next code from the authenticator app")
	errNotBegun = fault.New(fault.InvalidParameter, "no second factor is waiting to be confirmed, "+
		"or its setup has expired; begin with POST /v1/api/auth/totp")
)

// Begin returns a state with a new pending key, and the otpauth URI of that key. current may be
// nil. A confirmed factor stays in force. An authenticator app shows service and account.
func Begin(current *ddl.TOTP, service, account string, now time.Time) (
	next *ddl.TOTP, uri string, err error,
) {
	separators := strings.NewReplacer(":", "_", "/", "_") // of the URI's label
	key, err := otp.Generate(otp.GenerateOpts{
		Issuer: separators.Replace(service), AccountName: separators.Replace(account),
		Period: stepSeconds,
	})
	if err != nil {
		return nil, "", fault.Wrap(fault.Internal, err, "generate the key of a second factor")
	}
	next = new(ddl.TOTP)
	if current != nil && current.Confirmed {
		*next = *current
	}
	next.Pending, next.PendingUntil = key.Secret(), now.Add(pendingLifetime).Unix()
	return next, key.URL(), nil
}

// Outcome is the result of an attempt with a code.
type Outcome struct {
	// Next is the state to store, also if the code was refused. It is nil if nothing has changed.
	Next *ddl.TOTP
	// Refusal is nil if the code was accepted.
	Refusal error
	// Wait is the time for which this failure blocks further attempts.
	Wait time.Duration
	// UsedRecovery is true if a recovery code was accepted.
	UsedRecovery bool
}

// Confirm checks a code of the pending key, which then replaces the confirmed one. The caller adds
// recovery codes. current may be nil.
func Confirm(current *ddl.TOTP, code string, now time.Time) Outcome {
	if current == nil || current.Pending == "" || now.Unix() >= current.PendingUntil {
		return Outcome{Refusal: errNotBegun}
	}
	if err := checkWait(current, now); err != nil {
		return Outcome{Refusal: err}
	}
	step, ok := matchStep(current.Pending, normalize(code), 0, now)
	if !ok {
		return countFailure(current, now)
	}
	return Outcome{Next: &ddl.TOTP{Confirmed: true, Secret: current.Pending, LastStep: step}}
}

// Use checks a code of the confirmed key, or a recovery code, and uses it up.
//
// A recovery code also works during a wait. Otherwise someone with a stolen password could keep
// the owner from logging in to change it.
func Use(current *ddl.TOTP, code string, now time.Time) Outcome {
	code = normalize(code)
	next := *current
	next.Failures, next.RetryAt = 0, 0
	if i := slices.Index(current.Recovery, hashRecovery(code)); i >= 0 {
		next.Recovery = slices.Delete(slices.Clone(current.Recovery), i, i+1)
		return Outcome{Next: &next, UsedRecovery: true}
	}
	if err := checkWait(current, now); err != nil {
		return Outcome{Refusal: err}
	}
	var ok bool
	if next.LastStep, ok = matchStep(current.Secret, code, current.LastStep, now); !ok {
		return countFailure(current, now)
	}
	return Outcome{Next: &next}
}

// matchStep returns the time step near now, and later than after, that has a code.
func matchStep(secret, code string, after int64, now time.Time) (int64, bool) {
	if secret == "" { // the library would compute the codes of an empty key
		return 0, false
	}
	present := now.Unix() / stepSeconds
	for step := max(present-driftSteps, after+1); step <= present+driftSteps; step++ {
		if hotp.Validate(code, uint64(step), secret) {
			return step, true
		}
	}
	return 0, false
}

func checkWait(t *ddl.TOTP, now time.Time) error {
	wait := time.Duration(t.RetryAt-now.Unix()) * time.Second
	// A wrong clock makes every code wrong, so it often leaves a wait that began in the future.
	if wait <= 0 || futuretime.IsAhead(time.Unix(t.RetryAt, 0).Add(-maxWait), now) {
		return nil
	}
	err := fault.New(fault.AccountLocked, "too many wrong codes for this account's second factor; "+
		"try again in %s, or use a recovery code", wait)
	err.RetryAfter = wait
	return err
}

func countFailure(current *ddl.TOTP, now time.Time) Outcome {
	next := *current
	next.Failures++
	o := Outcome{Next: &next, Refusal: errWrongCode}
	if doublings := next.Failures - freeFailures - 1; doublings >= 0 {
		o.Wait = min(firstWait<<min(doublings, 16), maxWait) // the shift must not overflow
		next.RetryAt = now.Add(o.Wait).Unix()
	}
	return o
}

// WithRecoveryCodes returns a state in which new recovery codes replace the old ones.
func WithRecoveryCodes(current *ddl.TOTP) (next *ddl.TOTP, codes []string) {
	next = new(*current)
	next.Recovery = nil
	for range recoveryCodes {
		code := strings.ToLower(rand.Text()[:recoveryLength])
		next.Recovery = append(next.Recovery, hashRecovery(code))
		var groups []string
		for i := 0; i < len(code); i += recoveryGroup {
			groups = append(groups, code[i:i+recoveryGroup])
		}
		codes = append(codes, strings.Join(groups, "-"))
	}
	return next, codes
}

func hashRecovery(code string) string {
	sum := sha256.Sum256([]byte(code))
	return hex.EncodeToString(sum[:])
}

// normalize removes the spaces, dashes and capitals with which people type a code.
func normalize(code string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || unicode.Is(unicode.Pd, r) {
			return -1
		}
		return unicode.ToLower(r)
	}, code)
}
