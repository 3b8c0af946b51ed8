// Package session defines the caller's identity: their id and role, and the user or group that they
// act for.
package session

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Identity is an authenticated caller. It is a value and never changes.
type Identity struct {
	Caller ident.UserID
	Role   ident.Role
	// As is the acting user when the caller named one (X-USER-ID), "" otherwise.
	As ident.UserID
	// Group is the group whose rows a plain table name means, "" for the user's own. Whether the
	// user belongs to it is asked when rows are used.
	Group ident.GroupID
	// ExpiresAt is when the credentials end; zero when they don't.
	ExpiresAt time.Time
	// Epoch is the account's when the identity was checked; an account whose
	// epoch is higher has revoked it.
	Epoch int64
	// Login is the id of the login whose token the caller has shown, "" for other
	// credentials.
	Login string
	// ExemptFromRules lifts grants and policies although the caller acts for a user. It is set for
	// the steps of a definer's procedure and of a service's or dba's flow, never by a client, and
	// EXECUTE AS USER clears it.
	ExemptFromRules bool `json:",omitempty"`
	// ReadOnly makes the engine refuse every statement that changes something, takes a lock or
	// stops other work. It is set for READ ONLY accounts and for requests with read_only, and it
	// stays set when the caller acts for another user.
	ReadOnly bool `json:",omitempty"`
	// Claims are the claims of the caller's verified token as a JSON object, or "" for other
	// credentials. TOKEN_CLAIM reads them, unless the caller acts for another user.
	Claims string `json:",omitempty"`
	// Payer is the user who caused the flow run that has this identity, or "". It grants no rights,
	// and clients can't set it.
	Payer ident.UserID `json:",omitempty"`
}

// PaidBy returns the user who pays for the model calls that the caller causes, or "" for none.
func (id Identity) PaidBy() ident.UserID {
	if id.Payer != "" {
		return id.Payer
	}
	return id.Acting()
}

// Acting returns the user whose rows `.user.` means: a caller of role user is
// their own, any other has one only by naming it. "" is nobody.
func (id Identity) Acting() ident.UserID {
	if id.As != "" || id.Role != ident.RoleUser {
		return id.As
	}
	return id.Caller
}

// User returns who is acted for: the acting user, else the caller.
func (id Identity) User() ident.UserID {
	if id.As != "" {
		return id.As
	}
	return id.Caller
}

// Owner returns whose rows a plain table name means: the group that was named, else the User.
func (id Identity) Owner() ident.UserID {
	if id.Group != "" {
		return id.Group.Owner()
	}
	return id.User()
}
