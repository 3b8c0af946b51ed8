package wire

// Paths for guests, codes by mail and a change of address. All take POST.
const (
	PathGuest       = "/v1/api/auth/guest" // takes no body, and responds with a TokenResponse
	PathUpgrade     = "/v1/api/auth/upgrade"
	PathCode        = "/v1/api/auth/code"
	PathCodeConfirm = "/v1/api/auth/code/confirm"
	PathEmail       = "/v1/api/auth/email"
)

// UpgradeRequest is the body of POST PathUpgrade, which responds with a [TokenResponse].
type UpgradeRequest struct {
	Email    string `json:"email"`
	Password string `json:"password"`
}

// CodeRequest is the body of POST PathCode.
type CodeRequest struct {
	Email string `json:"email"`
}

// CodeConfirmRequest is the body of POST PathCodeConfirm, which responds with a [TokenResponse].
type CodeConfirmRequest struct {
	Email   string `json:"email"`
	Code    string `json:"code"`               // from the mail
	MFACode string `json:"mfa_code,omitempty"` // of the second factor
	// Password opens an account that has the address but has not proven it. Without it, the caller
	// gets a new account, or with AskPassword the error PASSWORD_REQUIRED.
	Password    string `json:"password,omitempty"`
	AskPassword bool   `json:"ask_password,omitempty"`
}

// EmailRequest is the body of POST PathEmail.
type EmailRequest struct {
	Email    string `json:"email"`
	Password string `json:"password,omitempty"` // required if the account has one
	Code     string `json:"code,omitempty"`     // of the second factor
}
