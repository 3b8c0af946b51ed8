package modelapi

import (
	"net/http"
	"regexp"
)

// Kind is a cause of failure that a caller can act on. Repeating the request doesn't help with any.
type Kind string

// The kinds.
const (
	TooLarge    Kind = "too_large" // a full context, or a text or batch that is too large to embed
	Filtered    Kind = "filtered"
	NoBalance   Kind = "no_balance" // the account's credit or quota is used up
	FileRefused Kind = "file_refused"
)

// Most services have no codes for these causes, so their wording decides. error_kind_test.go shows
// which service uses which.
var (
	balanceCode = regexp.MustCompile(`insufficient_quota|billing_|spend_limit|blocked_api_access`)
	// Only the beginning counts, since the rest may quote a user's text.
	balanceText = regexp.MustCompile(`(?i)^(your (credit balance is|prepayment credits)|` +
		`you have reached your [\w ]*usage limits|your [\w ]+ spending cap|key limit exceeded)`)
	filteredText = regexp.MustCompile(`(?i)content_(filter\b|policy)|content exists risk|` +
		`content (management|filtering) policy|(input|prompt) was flagged|(bio|cyber)_policy`)
	// llama.cpp's "Context size has been exceeded" is missing on purpose: it is about the memory that
	// concurrent requests share, so a retry helps.
	tooLargeText = regexp.MustCompile(`(?i)context_length_exceeded|exceed_context_size|` +
		`max(imum)? (context|prompt|model|input) (length|size)|(exceeds?|than) [\w' ]*context|` +
		`(prompt|input)( \(\d+ tokens\))?( is)? too (long|large)|input token count.*exceeds|` +
		`reduce the length of|max_tokens_per_request|too many (inputs|tokens (in|overall))|` +
		`batch size|per submitted batch|payload size exceeds`)
	// A request with more tokens than the account may use in a minute.
	aboveRateText = regexp.MustCompile(`(?i)request too large`)
	// This applies only to a request with files.
	fileText = regexp.MustCompile(`(?i)image|\bpdf|\bfile|document\b|multi-?modal| vision|` +
		`mime.?type|content.{0,3}(type|must be a string)|invalid message format`)
)

// kind returns the kind of an error, given the HTTP status that it has or stands for.
func (e *Error) kind(status int, errorType string) Kind {
	codes := e.Code + " " + errorType
	switch text := codes + ": " + e.Message; {
	case status == http.StatusPaymentRequired || balanceCode.MatchString(codes) ||
		balanceText.MatchString(e.Message):
		return NoBalance
	case status == http.StatusRequestEntityTooLarge || aboveRateText.MatchString(text):
		return TooLarge
	case status == http.StatusTooManyRequests: // its advice may be to shorten prompts
		return ""
	case tooLargeText.MatchString(text):
		return TooLarge
	case filteredText.MatchString(text):
		return Filtered
	}
	return ""
}

func (e *Error) setKind(kind Kind) {
	if kind != "" {
		e.Kind, e.Retryable, e.BadInput = kind, false, kind != NoBalance
	}
}

// blameFiles marks the error of a request with files, if it is about them. For a model without
// vision, OpenRouter's status is 404 and llama.cpp's is 500.
func (e *Error) blameFiles() {
	if e.Kind == "" && fileText.MatchString(e.Message) && (e.BadInput ||
		e.Status == http.StatusNotFound || e.Status == http.StatusInternalServerError) {
		e.setKind(FileRefused)
	}
}
