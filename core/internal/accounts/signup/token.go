package signup

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// action is the purpose of a token or a mail.
type action string

const (
	verifyAction action = "verify"
	resetAction  action = "reset"
	// changeAction changes the address. Its tokens have the prefix of verifyAction.
	changeAction action = "change"
	// noticeAction is a mail without a token, to the address that was replaced.
	noticeAction action = "notice"
)

// prefix returns the name under which clients know an action.
func (a action) prefix() string {
	if a == changeAction {
		return string(verifyAction)
	}
	return string(a)
}

// Lifetimes of tokens.
const (
	verifyLifetime = 24 * time.Hour
	resetLifetime  = time.Hour
)

// token is the content of a link in a mail; docs/format/signup.md has its layout.
//
// Nothing is stored for a token. Its signature covers the state of the account that using it
// changes, so it works only once: a new password gets a new salt, and an address becomes verified.
type token struct {
	action    action
	user      ident.UserID
	expires   int64 // in Unix seconds
	signature []byte
}

const expiresBytes = 8

var tokenEncoding = base64.RawURLEncoding.Strict()

func (s *Service) newToken(a action, u *ddl.User, lifetime time.Duration) string {
	t := token{action: a, user: u.ID, expires: s.parts.Now().Add(lifetime).Unix()}
	t.signature = t.sign(s.parts.Secrets[0], u)
	return t.encode()
}

func (t *token) sign(secret string, u *ddl.User) []byte {
	mac := hmac.New(sha256.New, []byte(secret))
	fmt.Fprintf(mac, "kalamdb mail token %s %d %q %d %q %d ", t.action, t.expires, u.ID,
		u.Created.UnixNano(), u.Email, u.EmailChanges)
	switch t.action {
	case resetAction:
		fmt.Fprintf(mac, "%q %d", u.Secret, u.Epoch)
	case changeAction:
		fmt.Fprintf(mac, "%q %d", u.NewEmail, u.Epoch)
	default:
		fmt.Fprintf(mac, "%t", u.EmailVerified)
		if u.EmailUnproven {
			fmt.Fprint(mac, " unproven")
		}
	}
	return mac.Sum(nil)
}

func (t *token) encode() string {
	raw := binary.BigEndian.AppendUint64(nil, uint64(t.expires))
	raw = append(append(raw, t.signature...), t.user...)
	return t.action.prefix() + "_" + tokenEncoding.EncodeToString(raw)
}

// parseToken decodes a token for an action. It does not check the signature.
func parseToken(a action, text string) (*token, error) {
	const header = expiresBytes + sha256.Size
	encoded, ok := strings.CutPrefix(text, string(a)+"_")
	raw, err := tokenEncoding.DecodeString(encoded)
	if !ok || err != nil || len(raw) <= header || strings.ContainsAny(encoded, "\r\n") {
		return nil, errInvalidToken(a)
	}
	user, err := ident.ParseUserID(string(raw[header:]))
	if err != nil {
		return nil, errInvalidToken(a)
	}
	return &token{a, user, int64(binary.BigEndian.Uint64(raw)), raw[expiresBytes:header]}, nil
}

// checkToken returns nil if a token is valid for an account, which is the zero value if missing.
func (s *Service) checkToken(t *token, u *ddl.User) error {
	switch {
	case !s.isSignedFor(t, u):
		return errInvalidToken(t.action)
	case s.parts.Now().Unix() >= t.expires:
		return fault.New(fault.TokenExpired, "the %s link has expired; request a new one",
			t.action.prefix())
	}
	return nil
}

func (s *Service) isSignedFor(t *token, u *ddl.User) (signed bool) {
	for _, secret := range s.parts.Secrets {
		signed = signed || hmac.Equal(t.signature, t.sign(secret, u))
	}
	return signed && u.ID == t.user
}

func errInvalidToken(a action) error {
	return fault.New(fault.InvalidCredentials,
		"the %s link is invalid or has already been used; request a new one", a.prefix())
}
