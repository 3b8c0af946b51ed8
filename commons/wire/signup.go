package wire

// Paths with which users create and recover their own accounts. All take POST.
const (
	PathSignup       = "/v1/api/auth/signup"
	PathVerify       = "/v1/api/auth/verify"
	PathVerifySend   = "/v1/api/auth/verify/send" // takes no body
	PathReset        = "/v1/api/auth/reset"
	PathResetConfirm = "/v1/api/auth/reset/confirm"
	PathPassword     = "/v1/api/auth/password"
)

// SignupRequest is the body of POST PathSignup, which responds with a [TokenResponse].
type SignupRequest struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Email    string `json:"email,omitempty"`
}

// VerifyRequest is the body of POST PathVerify.
type VerifyRequest struct {
	Token string `json:"token"`
}

// ResetRequest is the body of POST PathReset.
type ResetRequest struct {
	Email string `json:"email"`
}

// ResetConfirmRequest is the body of POST PathResetConfirm.
type ResetConfirmRequest struct {
	Token    string `json:"token"`
	Password string `json:"password"`
	Code     string `json:"code,omitempty"` // as in LoginRequest
	// Disown sets no password, and instead removes an unproven address from the account.
	Disown bool `json:"disown,omitempty"`
}

// PasswordRequest is the body of POST PathPassword, which responds with a [TokenResponse].
type PasswordRequest struct {
	Current  string `json:"current"`
	Password string `json:"password"`
	Code     string `json:"code,omitempty"` // as in LoginRequest
}
