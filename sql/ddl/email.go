package ddl

import "time"

// TokenEmail is the email address in the newest token that an account has followed.
type TokenEmail struct {
	// Address is "" if the token's claim was empty, or another token of that second contradicted it.
	Address string `json:"address"`
	// At most one of these is set, and neither if the token did not mention verification.
	Verified   bool `json:"verified,omitempty"`
	Unverified bool `json:"unverified,omitempty"`
	// Issued is the token's iat in Unix seconds, or its exp if it has none.
	Issued int64 `json:"issued"`
	// Repeated is Issued for a later token that has the same address, but does not mention
	// verification.
	Repeated int64 `json:"repeated,omitempty"`
}

// PendingMail is a mail that the mail server has not accepted yet. It holds no link: each attempt
// signs a new one.
type PendingMail struct {
	Requested time.Time `json:"requested"`
	// To is the recipient, or "" for the account's address.
	To string `json:"to,omitempty"`
	// Language is the language of the mail's template, or "" for the default.
	Language string `json:"language,omitempty"`
	// EmailChanges and Epoch are those of the account at the time of the request.
	EmailChanges int64 `json:"email_changes,omitempty"`
	Epoch        int64 `json:"epoch,omitempty"`
	// Failures counts the failed attempts, and Due is the time of the next one.
	Failures int       `json:"failures,omitempty"`
	Due      time.Time `json:"due"`
}
