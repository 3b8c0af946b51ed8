package auth_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

const totpKey = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"

func withSecondFactor(u *ddl.User) { u.TOTP = &ddl.TOTP{Confirmed: true, Secret: totpKey} }

// Otherwise guesses would be free while the disk is full.
func TestService_AnUnstoredAttemptRevealsNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.alter(t, "root", withSecondFactor)
	w.accounts.full = true
	_, wrong := w.LoginWithCode(t.Context(), "root", "root-password", "wrong")
	_, right := w.LoginWithCode(t.Context(), "root", "root-password", blackbox.TOTPCode(totpKey, w.now))
	if wrong == nil || right == nil || wrong.Error() != right.Error() {
		t.Errorf("a wrong code gets %v, and a right one %v", wrong, right)
	}
}

func TestService_OutsideTokensPassTheSameChecks(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "ES256")
	w := newWorld(t).trust(t, p)
	plain, strong := p.Token("ana", nil), p.Token("ana", issuertest.Object{"aal": "aal2"})
	id := w.mustVerify(t, plain)
	_, _, err := w.Reauthenticate(t.Context(), id, "", "")
	wantCode(t, "reauthenticating", err, fault.PermissionDenied)

	w.alter(t, id.Caller, withSecondFactor)
	_, err = w.Verify(t.Context(), plain)
	wantCode(t, "without a second factor", err, fault.MFARequired)
	w.mustVerify(t, strong)
	w.alter(t, id.Caller, func(u *ddl.User) { u.Suspended = &w.now })
	_, err = w.Verify(t.Context(), strong)
	wantCode(t, "suspended", err, fault.AccountSuspended)
}
