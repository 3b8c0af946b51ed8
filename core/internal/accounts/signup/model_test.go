package signup_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// Ana owns a mailbox and opens every link in it. Eve enters its address wherever she can. Both have
// any number of other mailboxes.
const mailboxOwner, stranger = "ana", "eve"

// modelAccount is what a person remembers of an account that they made.
type modelAccount struct {
	id             ident.UserID
	person         string
	name, password string
	identities     []issuertest.User
	codeAddress    string // the last one that they proved
	totp           string
}

type addressModel struct {
	*providerWorld
	rand     *rand.Rand
	mailbox  string
	accounts []*modelAccount
	names    int
	outcomes map[string]int
}

func (m *addressModel) unique(prefix string) string {
	m.names++
	return fmt.Sprint(prefix, m.names)
}

func (m *addressModel) chance() bool { return m.rand.IntN(2) == 0 }

// mailed returns the next match of a pattern in the mails to an address.
func (m *addressModel) mailed(to, pattern string) string {
	m.T.Helper()
	for {
		select {
		case mail := <-m.mails:
			if match := regexp.MustCompile(pattern).FindString(mail.body); mail.to == to && match != "" {
				return match
			}
		case <-time.After(timelimit.Patience):
			m.T.Fatalf("no mail to %s with %s", to, pattern)
		}
	}
}

func (m *addressModel) find(id ident.UserID) *modelAccount {
	if i := slices.IndexFunc(m.accounts, func(a *modelAccount) bool { return a.id == id }); i >= 0 {
		return m.accounts[i]
	}
	return nil
}

// pick returns one of a person's accounts, or nil.
func (m *addressModel) pick(person string) *modelAccount {
	for _, i := range m.rand.Perm(len(m.accounts)) {
		if m.accounts[i].person == person {
			return m.accounts[i]
		}
	}
	return nil
}

// arrive has a person write in the account of a login, which must have only their own notes.
func (m *addressModel) arrive(person string, tokens auth.Tokens) *modelAccount {
	m.T.Helper()
	id := m.bearerOf(tokens)
	m.Run(id, "INSERT IGNORE INTO app.notes VALUES ($1)", person)
	m.Want(id, person, "SELECT GROUP_CONCAT(writer) FROM app.notes")
	if m.find(id.Caller) == nil {
		m.accounts = append(m.accounts, &modelAccount{id: id.Caller, person: person})
	}
	return m.find(id.Caller)
}

// withFactor repeats a request with each of a person's second factors, if it needs one.
func (m *addressModel) withFactor(person string, request func(code string) error) error {
	first := request("")
	for _, a := range m.accounts {
		if fault.Is(first, fault.MFARequired) && a.person == person && a.totp != "" {
			if err := request(m.nextTOTP(a.totp)); !fault.Is(err, fault.InvalidCredentials) && !fault.Is(err, fault.AccountLocked) {
				return err
			}
		}
	}
	return first
}

func (m *addressModel) byCode(person, email string, caller engine.Identity, password string) (tokens auth.Tokens, err error) {
	m.want("", m.requestCode(email))
	req := wire.CodeConfirmRequest{Email: email, Code: m.mailed(email, `(?m)^\d{6,}$`), Password: password}
	err = m.withFactor(person, func(code string) (err error) {
		req.MFACode = code
		tokens, _, err = m.DB.Signup().SignInWithCode(m.T.Context(), client, caller, req)
		return err
	})
	return tokens, err
}

func (m *addressModel) byProvider(person string, caller engine.Identity, req wire.ExchangeRequest) (tokens auth.Tokens, err error) {
	err = m.withFactor(person, func(code string) (err error) {
		req.MFACode = code
		tokens, _, err = m.DB.Signup().Exchange(m.T.Context(), client, caller, req)
		return err
	})
	return tokens, err
}

// reopen checks that each of an account's credentials still opens it, and returns a login.
func (m *addressModel) reopen(a *modelAccount) (last engine.Identity) {
	m.T.Helper()
	check := func(tokens auth.Tokens, err error) {
		m.T.Helper()
		if err != nil || m.arrive(a.person, tokens) != a {
			m.T.Fatalf("locked out of %+v: got %s, %v", a, tokens.User.ID, err)
		}
		last = m.bearerOf(tokens)
	}
	if a.password != "" {
		check(m.DB.Auth().LoginWithCode(m.T.Context(), a.name, a.password, m.factorOf(a)))
	}
	for _, identity := range a.identities {
		check(m.byProvider(a.person, nobody, m.ticket("one", identity)))
	}
	if last.Caller == "" {
		check(m.byCode(a.person, a.codeAddress, nobody, ""))
	}
	return last
}

func (m *addressModel) factorOf(a *modelAccount) string {
	if a.totp == "" {
		return ""
	}
	return m.nextTOTP(a.totp)
}

// credentials returns what a person sends along with a code or a ticket.
func (m *addressModel) credentials(person string) (caller engine.Identity, password string) {
	switch a, choice := m.pick(person), m.rand.IntN(4); {
	case choice == 0:
		return m.newGuest().id, ""
	case choice == 1 && a != nil:
		return m.reopen(a), ""
	case choice == 2 && a != nil:
		return nobody, a.password
	}
	return nobody, ""
}

// readableAddress returns an address whose mail a person can read.
func (m *addressModel) readableAddress(person string) string {
	if person == mailboxOwner && m.rand.IntN(4) > 0 {
		return m.mailbox
	}
	return m.unique(person) + "@other.example"
}

// openLink has the owner of a mailbox open its verification link, perhaps while logged in.
func (m *addressModel) openLink(person, email string) (caller engine.Identity, err error) {
	token := m.mailed(email, `verify_[\w-]+`)
	if email == m.mailbox {
		person = mailboxOwner
	}
	if a := m.pick(person); a != nil && m.chance() {
		caller = m.reopen(a)
	}
	_, err = m.DB.Signup().VerifyAs(m.T.Context(), client, caller, token)
	return caller, err
}

func (m *addressModel) signUpWithPassword(person string) (err error) {
	var tokens auth.Tokens
	name, password := m.unique(person), m.unique("a long password ")
	if m.chance() {
		tokens, _, err = m.DB.Signup().SignUp(m.T.Context(), client, name, password, m.mailbox)
	} else {
		name = m.mailbox
		tokens, _, err = m.DB.Signup().Upgrade(m.T.Context(), client, m.newGuest().id, m.mailbox, password)
	}
	if err != nil {
		return err
	}
	a := m.arrive(person, tokens)
	if a.name, a.password = name, password; m.chance() {
		m.mailed(m.mailbox, "verify_") // and ignored
		return nil
	}
	_, err = m.openLink(person, m.mailbox)
	return err
}

func (m *addressModel) signInWithCode(person string) error {
	email := m.readableAddress(person)
	caller, password := m.credentials(person)
	tokens, err := m.byCode(person, email, caller, password)
	if err == nil {
		m.arrive(person, tokens).codeAddress = email
	} else if password == "" {
		m.T.Fatalf("a code did not let the owner of %s in: %v", email, err)
	}
	return err
}

func (m *addressModel) signInWithProvider(who string) error {
	identity := person(m.unique(who), m.readableAddress(who), true)
	if who == stranger && m.chance() {
		identity = person(m.unique(who), m.mailbox, false)
	}
	caller, password := m.credentials(who)
	req := m.ticket("one", identity)
	if req.Password = password; m.find(caller.Caller) != nil && m.chance() {
		req.Link, req.Password = true, m.find(caller.Caller).password
	}
	tokens, err := m.byProvider(who, caller, req)
	if err == nil {
		a := m.arrive(who, tokens)
		a.identities = append(a.identities, identity)
	}
	return err
}

func (m *addressModel) changeAddress(person string) error {
	a, email := m.pick(person), m.mailbox
	if a == nil {
		return m.signInWithCode(person)
	}
	if m.rand.IntN(3) == 0 {
		email = m.unique(person) + "@other.example"
	}
	if err := m.DB.Signup().RequestEmailChange(m.T.Context(), client, m.reopen(a), email, a.password, m.factorOf(a)); err != nil {
		return err
	}
	caller, err := m.openLink(person, email)
	if err == nil && caller.Caller == a.id {
		a.codeAddress = email
	}
	if err == nil && strings.Contains(a.name, "@") {
		a.name = email
	}
	return err
}

func (m *addressModel) addSecondFactor(person string) error {
	a := m.pick(person)
	if a == nil || slices.ContainsFunc(m.accounts, func(a *modelAccount) bool { return a.person == person && a.totp != "" }) {
		return m.signUpWithPassword(person)
	}
	id := m.reopen(a)
	secret, _, err := m.DB.Signup().BeginTOTP(m.T.Context(), client, id, a.password, "", "app")
	m.want("", err)
	_, _, err = m.DB.Signup().ConfirmTOTP(m.T.Context(), client, id, m.nextTOTP(secret))
	a.totp = secret
	return err
}

// reset is the one way in which an account changes hands.
func (m *addressModel) reset(string) error {
	rows := m.Run(root, "SELECT id, email_verified FROM system.users WHERE email = $1", m.mailbox).Rows
	if len(rows) == 0 {
		return m.signUpWithPassword(stranger)
	}
	a := m.find(ident.UserID(rows[0][0].Str()))
	earlier := m.reopen(a)
	m.want("", m.requestReset(m.mailbox))
	req := wire.ResetConfirmRequest{Token: m.mailed(m.mailbox, `reset_[\w-]+`), Password: m.unique("a long password ")}
	var warnings []string
	err := m.withFactor(mailboxOwner, func(code string) (err error) {
		req.Code = code
		warnings, err = m.DB.Signup().Reset(m.T.Context(), client, req)
		return err
	})
	if fault.Is(err, fault.MFARequired) && a.person == stranger {
		m.outcomes["disowned"]++
		_, err = m.DB.Signup().Reset(m.T.Context(), client, wire.ResetConfirmRequest{Token: req.Token, Disown: true})
		m.want("", err)
		m.want("", m.signUpWithPassword(mailboxOwner))
		return nil
	}
	m.want("", err)
	before, warned := *a, strings.Contains(fmt.Sprint(warnings), "somebody else")
	if a.name, a.password = m.mailbox, req.Password; warned {
		a.identities = nil
	}
	if before.person == stranger {
		m.outcomes["taken over"]++
		m.wantText(fmt.Sprint(warnings), "somebody else")
		m.Want(user(a.id), stranger, "SELECT writer FROM app.notes")
		m.Run(user(a.id), "UPDATE app.notes SET writer = $1", mailboxOwner)
		a.person = mailboxOwner
		m.checkEvicted(before, earlier)
	}
	return nil
}

// checkEvicted has the stranger try the credentials that an account had before its reset.
func (m *addressModel) checkEvicted(a modelAccount, login engine.Identity) {
	if _, _, err := m.DB.Auth().Reauthenticate(m.T.Context(), login, a.password, ""); err == nil {
		m.T.Fatalf("the password of %+v still works", a)
	}
	for _, identity := range a.identities {
		if tokens, err := m.byProvider(stranger, nobody, m.ticket("one", identity)); err == nil {
			other := m.arrive(stranger, tokens)
			other.identities = append(other.identities, identity)
		}
	}
	if a.codeAddress != "" {
		tokens, err := m.byCode(stranger, a.codeAddress, nobody, "")
		m.want("", err)
		m.arrive(stranger, tokens).codeAddress = a.codeAddress
	}
}

func TestService_TwoPeopleAndOneMailbox(t *testing.T) {
	t.Parallel()
	w := openWithProviders(t, "", withGuests)
	w.providers["one"].Now = w.clock
	w.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.notes (writer VARCHAR(10) PRIMARY KEY)")
	m := &addressModel{providerWorld: w, rand: rand.New(rand.NewPCG(testkit.Seed(t), 0)), outcomes: map[string]int{}}
	steps := map[string]func(person string) error{
		"password": m.signUpWithPassword, "code": m.signInWithCode, "provider": m.signInWithProvider,
		"new address": m.changeAddress, "second factor": m.addSecondFactor, "reset": m.reset,
	}
	names := slices.Sorted(maps.Keys(steps))
	var history []string
	defer func() { t.Logf("the last round: %q; outcomes: %v", history, m.outcomes) }()
	for round := 0; round < 150 || m.outcomes["taken over"] == 0 || m.outcomes["disowned"] == 0; round++ {
		if round == 5000 {
			t.Fatal("some outcomes never occur")
		}
		m.mailbox, m.accounts, history = m.unique(mailboxOwner)+"@example.com", nil, nil
		for range 8 {
			m.advance(time.Hour) // for the limits of mail
			name, person := names[m.rand.IntN(len(names))], []string{mailboxOwner, stranger}[m.rand.IntN(2)]
			history = append(history, person+": "+name)
			switch err := steps[name](person); {
			case err == nil:
				m.outcomes[name]++
			case !fault.Is(err, fault.AlreadyExists) && !fault.Is(err, fault.InvalidCredentials) && !fault.Is(err, fault.PasswordRequired):
				t.Fatal(err)
			}
		}
		for _, a := range m.accounts {
			m.reopen(a)
		}
	}
	for _, name := range names {
		if m.outcomes[name] == 0 {
			t.Errorf("the step %q never succeeded", name)
		}
	}
}
