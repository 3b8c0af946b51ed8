package modelapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

const (
	maxMessageRunes = 500
	// minMaskedSecret keeps a placeholder such as "x" from garbling messages.
	minMaskedSecret = 4
)

// Error is a failed call of a model.
type Error struct {
	// Status is the HTTP status if that was a failure, and otherwise 0.
	Status int
	// Code is the service's name for the error, such as "insufficient_quota", if it gave one.
	Code string
	// Message is at most 500 characters long, and never contains the model's secret.
	Message string
	// Retryable is set if the same request may succeed soon.
	Retryable bool
	// RetryAfter is the delay that the service asked for, or 0.
	RetryAfter time.Duration
	// BadInput is set if the request's content was refused, so that other texts may succeed.
	BadInput bool
	// Kind is the cause, if it is a known one.
	Kind Kind
	// Err is the error of the connection or the context, if that was the cause.
	Err error
}

// Error implements error.
func (e *Error) Error() string {
	if e.Status == 0 {
		return e.Message
	}
	return fmt.Sprintf("the service returned status %d: %s", e.Status, e.Message)
}

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// redact removes the secret from an error, and only then shortens it.
func (m Model) redact(e *Error) *Error {
	for _, text := range []*string{&e.Message, &e.Code} {
		if len(m.Secret) >= minMaskedSecret {
			quoted, _ := marshal(m.Secret) // a string always has an encoding
			escaped := string(quoted[1 : len(quoted)-1])
			*text = strings.NewReplacer(m.Secret, "***", escaped, "***", url.QueryEscape(m.Secret), "***",
				strings.ReplaceAll(escaped, "/", `\/`), "***").Replace(*text)
		}
		*text = fmt.Sprintf("%.*s", maxMessageRunes, strings.ToValidUTF8(*text, "?"))
	}
	return e
}

// errorDetail is the description of an error in any of the APIs.
type errorDetail struct {
	Message string          `json:"message"`
	Type    string          `json:"type"`
	Code    any             `json:"code"`   // a name, or an HTTP status
	Status  string          `json:"status"` // Gemini's name for the error
	Details json.RawMessage `json:"details"`
	// Metadata is OpenRouter's, with the response of the provider that it has called.
	Metadata struct {
		Raw  string `json:"raw"`
		Type string `json:"error_type"`
	} `json:"metadata"`
}

// parseErrorDetail finds the description in a response or an event. Without one, the message is
// the whole text.
func parseErrorDetail(data []byte) (d errorDetail) {
	var outer struct {
		Error    json.RawMessage `json:"error"`
		Response json.RawMessage `json:"response"` // of the event response.failed
	}
	// Whatever doesn't have the expected type is skipped.
	_ = json.Unmarshal(data, &outer)
	if len(outer.Error) == 0 {
		_ = json.Unmarshal(outer.Response, &outer)
	}
	if len(outer.Error) == 0 {
		_ = json.Unmarshal(data, &d)
	} else if json.Unmarshal(outer.Error, &d.Message) != nil {
		_ = json.Unmarshal(outer.Error, &d)
	}
	d.Message = cmp.Or(d.Message, strings.TrimSpace(string(data)))
	if d.Type = cmp.Or(d.Type, d.Metadata.Type); d.Metadata.Raw != "" {
		d.Message += ": " + d.Metadata.Raw
	}
	return d
}

// responseError returns the error for a response whose status is a failure.
func responseError(res *http.Response, body []byte) *Error {
	e := parseErrorDetail(body).classify(res.StatusCode)
	e.Status, e.Message = res.StatusCode, cmp.Or(e.Message, http.StatusText(res.StatusCode))
	e.RetryAfter = cmp.Or(retry.After(res.Header, time.Now()), e.RetryAfter)
	if advice := res.Header.Get("X-Should-Retry"); advice == "true" || advice == "false" {
		e.Retryable = advice == "true" && e.Kind == ""
	}
	if res.StatusCode == http.StatusPaymentRequired && e.RetryAfter > 0 {
		e.Kind, e.Retryable = "", true // OpenRouter has reserved the balance for running requests
	}
	if res.StatusCode/100 == 3 {
		e.Message = "redirects are not followed; set the model's url to the final address"
	}
	e.BadInput = e.BadInput && !e.Retryable
	return e
}

// classify returns the error, given the HTTP status that it has or stands for.
func (d errorDetail) classify(status int) *Error {
	code, _ := d.Code.(string)
	e := &Error{Code: cmp.Or(code, d.Status, d.Type), Message: d.Message}
	var anthropic struct {
		Code string `json:"error_code"`
	}
	_ = json.Unmarshal(d.Details, &anthropic) // other services have other details
	e.Code = cmp.Or(anthropic.Code, e.Code)
	switch status {
	case http.StatusRequestTimeout, http.StatusConflict, http.StatusTooManyRequests:
		e.Retryable = true
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		e.BadInput = d.Status != "FAILED_PRECONDITION" // Gemini's error for a region or for billing
	default:
		e.Retryable = status >= 500
	}
	e.setKind(e.kind(status, d.Type))
	var details []struct { // Gemini's RetryInfo, ErrorInfo and QuotaFailure
		RetryDelay string `json:"retryDelay"`
		Reason     string `json:"reason"`
		Violations []struct {
			QuotaID string `json:"quotaId"`
		} `json:"violations"`
	}
	_ = json.Unmarshal(d.Details, &details)
	for _, detail := range details {
		seconds := strings.TrimSuffix(detail.RetryDelay, "s")
		e.RetryAfter = max(e.RetryAfter, retry.ParseAfter(seconds, time.Second))
		e.BadInput = e.BadInput && !strings.HasPrefix(detail.Reason, "API_KEY_")
		for _, v := range detail.Violations {
			if strings.Contains(v.QuotaID, "PerDay") {
				e.setKind(NoBalance)
			}
		}
	}
	return e
}

// statusOfCode has the HTTP status that an error in a stream stands for.
var statusOfCode = map[string]int{
	"invalid_request_error":   http.StatusBadRequest,
	"invalid_prompt":          http.StatusBadRequest,
	"invalid_image":           http.StatusBadRequest,
	"data_residency_mismatch": http.StatusForbidden,
	"authentication_error":    http.StatusUnauthorized,
	"permission_error":        http.StatusForbidden,
	"not_found_error":         http.StatusNotFound,
	"rate_limit_error":        http.StatusTooManyRequests,
	"rate_limit_exceeded":     http.StatusTooManyRequests,
	"request_too_large":       http.StatusRequestEntityTooLarge,
}

// reportedError returns an error that came after a successful status. Since the service had
// accepted the request, an unknown error counts as temporary.
func reportedError(data []byte) *Error {
	d := parseErrorDetail(data)
	code, _ := d.Code.(string)
	status := cmp.Or(statusOfCode[code], statusOfCode[d.Type], http.StatusInternalServerError)
	if n, _ := d.Code.(float64); n >= 400 && n < 600 {
		status = int(n)
	}
	e := d.classify(status)
	e.Message = "the service reported an error: " + e.Message
	return e
}
