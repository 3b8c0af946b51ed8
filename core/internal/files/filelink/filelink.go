// Package filelink signs and verifies links to files. docs/format/file-link.md has the format.
//
// A link is not stored anywhere. It names a file and the identity that created it, and each
// download runs with that identity's current rights. So a link never gives more than its creator
// has, and it ends when the file is deleted or the creator loses access. The alternative, a link
// that is valid by its signature alone, would let a removed member read a group's files for a week.
//
// The package does not read files and starts no goroutines.
package filelink

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"net/url"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A link is Path, the file's id, and a query with the parameter TokenParam.
const (
	Path       = "/v1/links/"
	TokenParam = "token"
)

const (
	keyPurpose    = "kalamdb file links"
	formatVersion = 1
	flagExempt    = 1
	flagDefiner   = 2
	macBytes      = 16
	maxLifetime   = 7 * 24 * time.Hour // that FILE_URL accepts
)

// Strict rejects stray bits in the last character, so that changing it always changes the token.
var encoding = base64.RawURLEncoding.Strict()

var (
	errInvalid = fault.New(fault.PermissionDenied, "the file link is not valid: it was changed or "+
		"cut off, or the server's secret was replaced; get a new link with FILE_URL")
	errRevoked = fault.New(fault.PermissionDenied, "the file link was revoked, because the account "+
		"whose rights it has was changed or logged out everywhere; get a new link with FILE_URL")
)

// Link is the content of a link.
type Link struct {
	Namespace ident.NamespaceID
	Owner     ident.UserID // a user or a group
	File      string       // the file's id
	Expires   time.Time    // stored in milliseconds
	// Creator is whose rights a download has. Only Caller, Role, As and ExemptFromRules are signed.
	Creator session.Identity
	// Definer is the account that lent Creator its role or its exemption in a procedure, if any. The
	// link also ends with that account's logins, for example when it gets another role.
	Definer      ident.UserID
	definerEpoch int64
}

// Auth is the part of auth.Service that a Signer uses.
type Auth interface {
	DeriveKeys(purpose string) ([][]byte, error)
	Current(session.Identity) error
}

// Options are the dependencies of a Signer. All are required.
type Options struct {
	Auth Auth
	// Account returns an account, or nil if there is none.
	Account func(ident.UserID) (*ddl.User, clock.Seq, error)
	Now     func() time.Time
}

// Signer signs and verifies links. It is safe for concurrent use.
type Signer struct {
	opts Options
	keys [][]byte // the first one signs
}

// NewSigner returns a Signer whose keys are derived from the secrets of tokens.
func NewSigner(o Options) (*Signer, error) {
	keys, err := o.Auth.DeriveKeys(keyPurpose)
	if err != nil {
		return nil, err
	}
	return &Signer{o, keys}, nil
}

// Sign returns the path and query of a link.
func (s *Signer) Sign(l Link) (string, error) {
	// The epoch comes from the account, because the identity of a flow or a job has none.
	account, _, err := s.opts.Account(l.Creator.Caller)
	if err != nil {
		return "", err
	}
	if account != nil {
		l.Creator.Epoch = account.Epoch
	}
	if l.Definer != "" {
		if account, _, err = s.opts.Account(l.Definer); err != nil {
			return "", err
		}
		if account != nil {
			l.definerEpoch = account.Epoch
		}
	}
	payload := l.encode()
	token := encoding.EncodeToString(append(payload, mac(s.keys[0], l.File, payload)...))
	return Path + url.PathEscape(l.File) + "?" + TokenParam + "=" + token, nil
}

// Verify returns the link that a file's id and a token stand for. It fails with TOKEN_EXPIRED
// for an expired link, and with PERMISSION_DENIED for one that was altered or revoked.
func (s *Signer) Verify(file, token string) (Link, error) {
	raw, err := encoding.DecodeString(token)
	if err != nil || len(raw) < macBytes || encoding.EncodedLen(len(raw)) != len(token) {
		return Link{}, errInvalid
	}
	payload, signature := raw[:len(raw)-macBytes], raw[len(raw)-macBytes:]
	signed := false
	for _, key := range s.keys {
		signed = signed || hmac.Equal(signature, mac(key, file, payload))
	}
	l := Link{File: file}
	if !signed || !l.decode(payload) {
		return Link{}, errInvalid
	}
	if !s.opts.Now().Before(l.Expires) {
		return Link{}, fault.New(fault.TokenExpired, "the file link expired at %s; get a new link "+
			"with FILE_URL", l.Expires.UTC().Format(time.RFC3339))
	}
	if futuretime.IsAhead(l.Expires.Add(-maxLifetime), s.opts.Now()) {
		return Link{}, fault.New(fault.TokenExpired, "the file link was made while the server's "+
			"clock was ahead; get a new link with FILE_URL")
	}
	err = s.opts.Auth.Current(l.Creator)
	if err == nil && l.Definer != "" {
		err = s.checkDefiner(&l)
	}
	if fault.Is(err, fault.InvalidCredentials) || fault.Is(err, fault.UserNotFound) ||
		fault.Is(err, fault.PermissionDenied) || fault.Is(err, fault.AccountSuspended) {
		err = errRevoked
	}
	if err != nil {
		return Link{}, err
	}
	return l, nil
}

// checkDefiner differs from Auth.Current in that a definer must have an account.
func (s *Signer) checkDefiner(l *Link) error {
	u, _, err := s.opts.Account(l.Definer)
	if err == nil && (u == nil || u.Deleted != nil || u.Epoch > l.definerEpoch) {
		return errRevoked
	}
	return err
}

func mac(key []byte, file string, payload []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(appendString(nil, file))
	h.Write(payload)
	return h.Sum(nil)[:macBytes]
}

// texts returns the text fields of the payload, in order.
func (l *Link) texts() [5]*string {
	c := &l.Creator
	return [...]*string{(*string)(&l.Namespace), (*string)(&l.Owner), (*string)(&c.Caller),
		(*string)(&c.Role), (*string)(&c.As)}
}

func (l *Link) encode() []byte {
	b := []byte{formatVersion, 0}
	if l.Creator.ExemptFromRules {
		b[1] = flagExempt
	}
	b = binary.AppendUvarint(b, uint64(l.Expires.UnixMilli()))
	b = binary.AppendUvarint(b, uint64(l.Creator.Epoch))
	for _, text := range l.texts() {
		b = appendString(b, *text)
	}
	if l.Definer != "" {
		b[1] |= flagDefiner
		b = binary.AppendUvarint(appendString(b, string(l.Definer)), uint64(l.definerEpoch))
	}
	return b
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// decode fills l from a payload, and reports whether the payload is well formed.
func (l *Link) decode(b []byte) bool {
	if len(b) < 2 || b[0] != formatVersion || b[1]&^(flagExempt|flagDefiner) != 0 {
		return false
	}
	flags := b[1]
	l.Creator.ExemptFromRules, b = flags&flagExempt != 0, b[2:]
	ok := true
	number := func() uint64 {
		v, n := binary.Uvarint(b)
		ok, b = ok && n > 0, b[max(n, 0):]
		return v
	}
	text := func() (s string) {
		n := number()
		if ok = ok && n <= uint64(len(b)); ok {
			s, b = string(b[:n]), b[n:]
		}
		return s
	}
	l.Expires = time.UnixMilli(int64(number()))
	l.Creator.Epoch = int64(number())
	for _, field := range l.texts() {
		*field = text()
	}
	if flags&flagDefiner != 0 {
		l.Definer = ident.UserID(text())
		l.definerEpoch = int64(number())
		ok = ok && l.Definer != ""
	}
	return ok && len(b) == 0
}
