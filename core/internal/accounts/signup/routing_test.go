package signup_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

func TestService_refusesAddressesThatRouteElsewhere(t *testing.T) {
	t.Parallel()
	for _, email := range []string{
		"a%other.test@example.com", "other.test!a@example.com", `"a@other.test"@example.com`,
		"@other.test:a@example.com", "a@other.test@example.com", "a@other.test%example.com",
		"a\uff05other.test@example.com", "a\uff20other.test@example.com",
		"=?utf-8?q?a=40other.test=3e=00?=@example.com", "a@other.test#.example.com", "a@other.test/.example.com",
	} {
		t.Run(email, func(t *testing.T) {
			w := openWithProviders(t, "", withGuests)
			w.want(fault.InvalidParameter, w.signUp("ana", email))
			w.want(fault.InvalidParameter, w.requestCode(email))
			_, err := w.upgrade(w.newGuest(), email)
			w.want(fault.InvalidParameter, err)
			w.want("", w.signUp("ana", ""))
			ana := w.identify(w.DB.Auth().Login(t.Context(), "ana", password))
			w.want(fault.InvalidParameter, w.changeEmail(ana, email, password))
			if u := w.signInWith("", "one", person("1", email, true)).User; u.Email != "" || u.EmailVerified {
				t.Errorf("the provider's user has the address %q, verified: %v", u.Email, u.EmailVerified)
			}
		})
	}
}

func TestService_accountKeepsAnAddressThatRoutesElsewhere(t *testing.T) {
	t.Parallel()
	const email = "a%other.test@example.com"
	w := openWithProviders(t, "", withGuests)
	w.Run(root, "CREATE USER 'ana' WITH PASSWORD $1 EMAIL $2 VERIFIED", password, email)
	w.want("", w.login(email, password))
	if u := w.identify(w.useCode(nobody, email, w.newCode(email))).User; u.ID != "ana" {
		t.Errorf("the code opened the account %s", u.ID)
	}
	w.opens("ana", "one", person("1", email, true))
	w.want("", w.requestReset(email))
	w.want("", w.confirm(w.token("reset", email), password))

	code := w.newCode(email)
	w.Run(root, "ALTER USER 'ana' SET EMAIL 'ana@example.com'")
	_, err := w.useCode(nobody, email, code)
	w.want(fault.InvalidParameter, err)
}

func TestService_acceptsUnusualAddresses(t *testing.T) {
	t.Parallel()
	w := openWithProviders(t, "", withGuests)
	for user, email := range map[string]string{
		"ana": "o'brien+a=b#c/d?@mail-1.example.com", "ben": "b@bücher.example", "cyd": "c@उदाहरण.example",
	} {
		w.want("", w.signUp(user, email))
	}
}
