package wire

// Paths for sign-in with a provider of auth.oauth.
const (
	// PathOAuth lists the providers. A browser starts a sign-in at PathOAuth/name.
	PathOAuth    = "/v1/api/auth/oauth"
	PathExchange = "/v1/api/auth/exchange"
	PathUnlink   = "/v1/api/auth/unlink"
)

// OAuthProvider is an item of the list providers in the response to GET PathOAuth.
type OAuthProvider struct {
	Name     string `json:"name"`
	Provider string `json:"provider"` // google, github, apple, microsoft or oidc
	Linked   bool   `json:"linked"`   // to the caller's account
}

// ExchangeRequest is the body of POST PathExchange, which responds with a [TokenResponse].
type ExchangeRequest struct {
	Ticket string `json:"ticket"`
	// Verifier is the text whose hash was the code_challenge of the sign-in.
	Verifier string `json:"verifier,omitempty"`
	MFACode  string `json:"mfa_code,omitempty"`
	// Link adds the identity to the caller's account, whose password is Password.
	Link     bool   `json:"link,omitempty"`
	Password string `json:"password,omitempty"`
	// Without Link, AskPassword and Password are as in [CodeConfirmRequest].
	AskPassword bool `json:"ask_password,omitempty"`
}

// UnlinkRequest is the body of POST PathUnlink.
type UnlinkRequest struct {
	Name     string `json:"name"`
	Password string `json:"password,omitempty"`
	Code     string `json:"code,omitempty"` // of the second factor
}
