package modelapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// secretMark stands for the secret in Model.Headers and Model.Query, which are not encrypted.
const secretMark = "{secret}"

var (
	headerName     = regexp.MustCompile(`^[\w.-]{1,100}$`)
	headerValue    = regexp.MustCompile(`^[ -~]*$`)
	reservedHeader = regexp.MustCompile(`(?i)^(host|connection|keep-alive|upgrade|expect|te|trailer|` +
		`(transfer|accept)-encoding|(content|proxy)-.*)$`)
	credentialName = regexp.MustCompile(
		`(?i)(auth|authorization|key|token|secret|password|cookie|signature|^sig|^code)$`)
)

// headers returns Headers with the secret filled in. Its errors quote no value.
func (m Model) headers() (http.Header, error) {
	var given map[string]string
	if m.Headers != "" && (json.Unmarshal([]byte(m.Headers), &given) != nil || given == nil) {
		return nil, errors.New(`headers must be a JSON object of strings, such as ` +
			`'{"api-key": "{secret}"}'`)
	}
	h := make(http.Header)
	for name, value := range given {
		switch {
		case !headerName.MatchString(name) || !headerValue.MatchString(value):
			return nil, errors.New("headers has an invalid name or value; use letters, digits and " +
				"hyphens in names, and ASCII without line breaks in values")
		case reservedHeader.MatchString(name):
			return nil, fmt.Errorf("headers must not have %s, which the server controls", name)
		case h.Values(name) != nil:
			return nil, fmt.Errorf("headers has %s twice; remove one", name)
		}
		h.Set(name, value)
	}
	return h, m.fillSecret("headers", h)
}

// query is like headers, for Query.
func (m Model) query() (url.Values, error) {
	q, err := url.ParseQuery(strings.TrimPrefix(m.Query, "?"))
	if err != nil || m.Query != "" && !strings.Contains(m.Query, "=") ||
		strings.ContainsAny(m.Query, "\"# \r\n") {
		return nil, errors.New("query must be written as in a URL, such as 'api-version=2024-10-21'")
	}
	return q, m.fillSecret("query", q)
}

func (m Model) fillSecret(option string, lists map[string][]string) error {
	for name, values := range lists {
		for i, value := range values {
			if !strings.Contains(value, secretMark) &&
				(credentialName.MatchString(name) || strings.HasPrefix(value, "Bearer ")) {
				return fmt.Errorf("%s is not stored encrypted, and %.40s looks like a credential; write "+
					"%s in its value, and give the key as secret", option, name, secretMark)
			}
			values[i] = strings.ReplaceAll(value, secretMark, m.Secret)
		}
	}
	return nil
}
