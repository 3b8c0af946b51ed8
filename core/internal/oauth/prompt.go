package oauth

import (
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/oauth2"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

const (
	selectAccount = "select_account"
	maxHintBytes  = 1024
)

// supportedPrompts are the values that each provider documents. Others are refused, because a
// provider that ignored prompt=login would sign the user in without asking. Apple has no such
// parameter, but always shows its sign-in page.
var supportedPrompts = map[string][]string{
	google:    {selectAccount, "consent", "none"},
	github:    {selectAccount},
	apple:     {selectAccount},
	microsoft: {selectAccount, "login", "consent", "create", "none"},
	oidc:      {selectAccount, "login", "consent", "create", "none"},
}

// interactionErrors are the responses to prompt=none if the provider has to show a page.
var interactionErrors = []string{
	"login_required", "consent_required", "interaction_required", "account_selection_required",
}

// promptOptions translates a query's prompt and login_hint into the provider's parameters.
func (p *Provider) promptOptions(query url.Values) (options []oauth2.AuthCodeOption, _ error) {
	prompts, err := p.parsePrompt(strings.Join(query["prompt"], " "))
	if err != nil {
		return nil, err
	}
	hintName, hint := "login_hint", query.Get("login_hint")
	if len(hint) > maxHintBytes || !utf8.ValidString(hint) ||
		strings.ContainsFunc(hint, unicode.IsControl) {
		return nil, fault.New(fault.InvalidParameter, "login_hint must be one line of at most %d "+
			"bytes, such as an email address", maxHintBytes)
	}
	switch {
	case p.Kind() == apple:
		return nil, nil
	case p.Kind() == github:
		hintName = "login"
	case p.Kind() == microsoft && slices.Contains(prompts, selectAccount):
		hint = "" // Microsoft refuses the two together
	}
	if len(prompts) > 0 {
		options = append(options, oauth2.SetAuthURLParam("prompt", strings.Join(prompts, " ")))
	}
	if hint != "" {
		options = append(options, oauth2.SetAuthURLParam(hintName, hint))
	}
	return options, nil
}

func (p *Provider) parsePrompt(text string) (prompts []string, _ error) {
	supported := supportedPrompts[p.Kind()]
	for prompt := range strings.FieldsSeq(text) {
		if !slices.Contains(supported, prompt) {
			return nil, fault.New(fault.InvalidParameter, "the provider %q does not support the prompt "+
				"%.32q; use %s", p.Name(), prompt, strings.Join(supported, " or "))
		}
		if !slices.Contains(prompts, prompt) {
			prompts = append(prompts, prompt)
		}
	}
	if len(prompts) > 1 && (slices.Contains(prompts, "none") || p.Kind() == microsoft) {
		return nil, fault.New(fault.InvalidParameter, "the provider %q can't combine the prompts %s; "+
			"use one of them", p.Name(), strings.Join(prompts, " and "))
	}
	return prompts, nil
}
