package model

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/outbound"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// refusals has the error for each kind of a provider's refusal.
var refusals = map[modelapi.Kind]struct {
	code    fault.Code
	reason  detail.Reason
	summary string
}{
	modelapi.TooLarge: {fault.InvalidParameter, detail.ModelContextFull,
		"refused the input, which is too long"},
	modelapi.Filtered: {fault.InvalidParameter, detail.ModelContentFilter,
		"refused the input because of a content filter"},
	modelapi.FileRefused: {fault.InvalidParameter, detail.ModelFile,
		"can't read a file of this type, size or encoding"},
	modelapi.NoBalance: {fault.PreconditionFailed, detail.ModelBalance,
		"has used up its balance or quota at the provider"},
}

// The refusals that only ALTER MODEL can fix. Only the beginning of a message counts, since the
// rest may quote a user's text. failure_test.go shows which provider uses which wording.
var (
	unknownModelCode = regexp.MustCompile(`^(model_(not_found|decommissioned)|DeploymentNotFound)$`)
	unknownModelText = regexp.MustCompile(`^(Invalid model:|Model Not Exist|\S+ is not a valid model)`)
	toolsRefusedText = regexp.MustCompile(`^Function tools with reasoning_effort are not supported`)
)

// Fault returns the error for the caller after a request has failed for good.
func (h *Handle) Fault(e *modelapi.Error) error {
	switch {
	case fault.Is(e.Err, fault.RateLimitExceeded), detail.ReasonOf(e.Err) == detail.ModelContextFull:
		return e.Err // a limit of ours, so no request was made
	case fault.Is(e.Err, fault.PermissionDenied): // the host has an address that is not allowed
		return h.failure(fault.PreconditionFailed, "can't be called", e, "")
	case e.Kind != "":
		r := refusals[e.Kind]
		return detail.WithReason(h.failure(r.code, r.summary, e, ""), r.reason)
	case e.Retryable:
		err := h.failure(fault.ModelUnavailable, "is not available at the moment", e, "")
		err.RetryAfter = e.RetryAfter
		return err
	case h.isUnknownToProvider(e):
		return h.failure(fault.PreconditionFailed, "is not offered by its provider", e,
			fmt.Sprintf("choose a current model from docs/data/model-providers.md, and run "+
				"ALTER MODEL %s SET (name = '...')", h.Name))
	case modelapi.API(h.API) == modelapi.OpenAI && toolsRefusedText.MatchString(e.Message):
		return h.failure(fault.PreconditionFailed, "can't call tools with its present api", e,
			fmt.Sprintf("run ALTER MODEL %s SET (api = 'openai-responses')", h.Name))
	case e.BadInput:
		return h.failure(fault.InvalidParameter, "refused the request", e, "")
	}
	var advice string
	switch e.Status {
	case http.StatusUnauthorized:
		advice = fmt.Sprintf("check the key, and set it with ALTER MODEL %s SET (secret = '...')", h.Name)
	case http.StatusNotFound:
		advice = "check its api, url and name in SHOW MODELS"
	}
	return h.failure(fault.PreconditionFailed, "gave no usable response", e, advice)
}

// isUnknownToProvider reports whether the model was shut down, never existed, or is closed to the
// account. Providers don't distinguish these. A status alone may also come from a wrong URL.
func (h *Handle) isUnknownToProvider(e *modelapi.Error) bool {
	missing := e.Status == http.StatusNotFound || e.Status == http.StatusGone
	return unknownModelCode.MatchString(e.Code) || unknownModelText.MatchString(e.Message) ||
		missing && strings.Contains(e.Message, h.RemoteName) &&
			strings.Contains(strings.ToLower(e.Message), "model")
}

// failure logs a failed call, and returns its error. Only a dba gets the cause, which may describe
// the provider's account, and the advice, which may be empty.
func (h *Handle) failure(
	code fault.Code, summary string, e *modelapi.Error, advice string,
) *fault.Error {
	cause, logged := h.withoutSecret(e.Error()), h.loggedMessage(e)
	log := h.service.deps.Logger.With("model", h.Name)
	if !strings.HasSuffix(cause, logged) {
		log.Debug("the complete message of a failed call of a model", "error", cause)
	}
	attributes := []any{"status", e.Status, "code", fault.Excerpt(e.Code, 64), "error", logged}
	if advice != "" {
		attributes = append(attributes, "advice", advice)
		cause = strings.TrimRight(cause, ". \n") + "; " + advice
	}
	log.Warn("a call of a model failed", attributes...)
	if !access.Manages(h.caller.Payer.Role) {
		return fault.New(code, "model %s %s; the server's log has the reason", h.Name, summary)
	}
	return fault.New(code, "model %s %s: %s", h.Name, summary, cause)
}

func (h *Handle) withoutSecret(text string) string {
	text, _ = outbound.Mask(text, map[string]string{"secret": h.secret}, 1, false)
	return text
}
