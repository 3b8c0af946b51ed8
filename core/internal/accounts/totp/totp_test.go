package totp_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/totp"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// The key of RFC 6238, appendix B, and the last six digits of its code at a time.
const rfcKey, rfcCode = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ", "081804"

var rfcTime = time.Unix(1111111109, 0)

func confirmed() *ddl.TOTP { return &ddl.TOTP{Confirmed: true, Secret: rfcKey} }

func TestUse_drift(t *testing.T) {
	t.Parallel()
	if got := blackbox.TOTPCode(rfcKey, rfcTime); got != rfcCode {
		t.Fatalf("the tests' own code is %s, want %s", got, rfcCode)
	}
	for steps := -2; steps <= 2; steps++ {
		now := rfcTime.Add(time.Duration(steps) * blackbox.TOTPStep)
		first := totp.Use(confirmed(), " 081-80\u00a04", now)
		if want := -1 <= steps && steps <= 1; (first.Refusal == nil) != want {
			t.Errorf("%d steps away: %v", steps, first.Refusal)
		}
		if totp.Use(first.Next, rfcCode, now).Refusal == nil {
			t.Errorf("%d steps away, the code worked twice", steps)
		}
	}
	if totp.Use(&ddl.TOTP{Confirmed: true}, blackbox.TOTPCode("", rfcTime), rfcTime).Refusal == nil {
		t.Error("the code of an empty key was accepted")
	}
}

func TestUse_waitsGrow(t *testing.T) {
	t.Parallel()
	state, codes := totp.WithRecoveryCodes(confirmed())
	now := rfcTime
	var waits []string
	for range 80 {
		o := totp.Use(state, "wrong", now)
		if !fault.Is(o.Refusal, fault.InvalidCredentials) {
			t.Fatalf("after %v: %v", waits, o.Refusal)
		}
		state, waits = o.Next, append(waits, o.Wait.String())
		if o.Wait > 0 {
			early := now.Add(o.Wait - time.Second)
			if o := totp.Use(state, blackbox.TOTPCode(rfcKey, early), early); !fault.Is(o.Refusal, fault.AccountLocked) || o.Next != nil {
				t.Fatalf("a right code during the wait: %+v", o)
			}
		}
		now = now.Add(o.Wait)
	}
	want := "0s 0s 0s 0s 30s 1m0s 2m0s 4m0s 8m0s 16m0s 32m0s" + strings.Repeat(" 1h0m0s", 69)
	if got := strings.Join(waits, " "); got != want {
		t.Errorf("the waits are %s", got)
	}
	o := totp.Use(state, strings.ToUpper(strings.ReplaceAll(codes[3], "-", " – ")), now.Add(-time.Minute))
	if o.Refusal != nil || !o.UsedRecovery || o.Next.Failures != 0 || o.Next.RetryAt != 0 || len(state.Recovery) != 10 {
		t.Fatalf("a recovery code during the wait: %+v", o)
	}
	if totp.Use(o.Next, codes[3], now).Refusal == nil || totp.Use(o.Next, state.Recovery[0], now).Refusal == nil {
		t.Error("a used recovery code or a stored hash was accepted")
	}
}

func TestUse_waitFromWhenTheClockWasAhead(t *testing.T) {
	t.Parallel()
	state := confirmed()
	for range 5 {
		state = totp.Use(state, rfcCode, rfcTime.Add(8*time.Hour)).Next
	}
	if o := totp.Use(state, "wrong", rfcTime); o.Wait != time.Minute {
		t.Errorf("another wrong code: %+v", o)
	}
	if err := totp.Use(state, rfcCode, rfcTime).Refusal; err != nil {
		t.Errorf("the right code: %v", err)
	}
}

func TestBegin(t *testing.T) {
	t.Parallel()
	next, uri, err := totp.Begin(confirmed(), "app.example", "a:b/c?d &", rfcTime)
	if err != nil {
		t.Fatal(err)
	}
	u, err := url.Parse(uri)
	if err != nil || u.Scheme != "otpauth" || u.Host != "totp" || u.Path != "/app.example:a_b_c?d &" ||
		u.Query().Get("secret") != next.Pending || len(next.Pending) != 32 {
		t.Errorf("the URI is %s: %v", uri, err)
	}
	if totp.Use(next, rfcCode, rfcTime).Refusal != nil || totp.Use(next, blackbox.TOTPCode(next.Pending, rfcTime), rfcTime).Refusal == nil {
		t.Error("the pending key has replaced the confirmed one")
	}
	late := rfcTime.Add(time.Hour)
	if o := totp.Confirm(next, blackbox.TOTPCode(next.Pending, late), late); !fault.Is(o.Refusal, fault.InvalidParameter) {
		t.Errorf("an expired key: %+v", o)
	}
}

func FuzzUse(f *testing.F) {
	for _, code := range []string{"", rfcCode, "08 18 04", "\xff-", "٠٨١٨٠٤"} {
		f.Add(code)
	}
	f.Fuzz(func(t *testing.T, code string) {
		o := totp.Use(confirmed(), code, rfcTime)
		if o.Next == nil || (o.Refusal == nil) != (o.Next.Failures == 0) {
			t.Fatalf("%q: %+v", code, o)
		}
		if totp.Use(o.Next, code, rfcTime).Refusal == nil {
			t.Errorf("%q worked on its second use", code)
		}
	})
}
