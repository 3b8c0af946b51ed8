package flows

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// shownURL returns a call's URL for messages, without its values and secrets.
func shownURL(c *ast.FlowCall) string {
	shown := c.URL
	for _, part := range c.URLRest {
		if shown += part.Text; part.Value != "" {
			shown += "{" + fault.Excerpt(part.Value, 40) + "}"
		}
	}
	return shown
}

// splitOrigin splits a URL after its host and port.
func splitOrigin(address string) (origin, rest string) {
	_, afterScheme, _ := strings.Cut(address, "://")
	if i := strings.IndexAny(afterScheme, "/?#"); i >= 0 {
		return address[:len(address)-len(afterScheme)+i], afterScheme[i:]
	}
	return address, ""
}

// checkCall refuses a call that can't be made.
func (s *Service) checkCall(c *ast.FlowCall) error {
	origin, rest := splitOrigin(c.URL)
	if secretName.MatchString(origin) || rest == "" && len(c.URLRest) > 0 &&
		strings.IndexAny(c.URLRest[0].Text, "/?") != 0 {
		return fault.New(fault.InvalidParameter, "values and secrets can't be part of a URL's host; "+
			"begin with the whole host and a slash, as in CONCAT('https://example.com/', NEW.id)")
	}
	standIn := func(string) (string, error) { return "x", nil }
	address, err := buildURL(c, standIn, standIn)
	if err != nil {
		return err
	}
	computed := slices.Collect(maps.Values(c.ComputedHeaders))
	for _, part := range c.URLRest {
		computed = append(computed, part.Value)
	}
	if i := slices.IndexFunc(computed, secretName.MatchString); i >= 0 {
		return fault.New(fault.InvalidParameter, "secrets are not filled in inside the expression "+
			"%s; put the secret in a string that is a whole header or a whole part of the URL",
			fault.Excerpt(computed[i], 100))
	}
	if c.Stream != nil {
		if _, err := streamPath(c.Stream); err != nil {
			return err
		}
	}
	return s.mayCall(address)
}

// hasSecretInURL reports whether a call's URL begins with text that names a secret.
func hasSecretInURL(c *ast.FlowCall) bool { return secretName.MatchString(c.URL) }

func urlColumn(part int) string { return fmt.Sprint("url_", part) }

// buildURL returns the URL of a call. valueOf returns the text of a column of requestValues, and
// secretOf that of a secret. REQUIRES: the constant beginning has the whole host; see checkCall.
func buildURL(c *ast.FlowCall, valueOf, secretOf func(string) (string, error)) (string, error) {
	if len(c.URLRest) == 0 && !hasSecretInURL(c) {
		return c.URL, nil
	}
	origin, rest := splitOrigin(c.URL)
	var b urlBuilder
	if err := b.addConstant(rest, secretOf); err != nil {
		return "", err
	}
	for i, part := range c.URLRest {
		if err := b.addConstant(part.Text, secretOf); err != nil {
			return "", err
		}
		if part.Value != "" {
			text, err := valueOf(urlColumn(i))
			if err != nil {
				return "", err
			}
			b.addValue(text)
		}
	}
	if !b.keepsPath() {
		return "", errStuck("a value in the path of " + shownURL(c) + " is empty, '.' or '..', " +
			"which would name another resource; skip the step with WHEN, or send the value in the query")
	}
	return origin + string(b.text), nil
}

// urlBuilder builds the part of a URL after the host.
type urlBuilder struct {
	text       []byte
	inQuery    bool
	pathValues []int // offsets of the values in the path
}

// addConstant adds text of the flow's definition, and fills in its secrets.
func (b *urlBuilder) addConstant(text string, secretOf func(string) (string, error)) error {
	last := 0
	for _, at := range secretName.FindAllStringIndex(text, -1) {
		b.addLiteral(text[last:at[0]])
		secret, err := secretOf(nameOfSecret(text[at[0]:at[1]]))
		if err != nil {
			return err
		}
		if last = at[1]; b.inQuery {
			b.text = append(b.text, escapeQuery(secret)...)
		} else {
			b.text = append(b.text, escapeSegments(secret)...)
		}
	}
	b.addLiteral(text[last:])
	return nil
}

// addLiteral escapes only the bytes that no URL may have. If a path had one, net/url would encode
// it again from its decoded form, and turn a value's %2F into a slash.
func (b *urlBuilder) addLiteral(text string) {
	for _, c := range []byte(text) {
		if c <= ' ' || c > '~' || strings.IndexByte("\"<>\\^`{|}", c) >= 0 {
			b.text = fmt.Appendf(b.text, "%%%02X", c)
		} else {
			b.text = append(b.text, c)
		}
		b.inQuery = b.inQuery || c == '?' || c == '#'
	}
}

func (b *urlBuilder) addValue(text string) {
	if !b.inQuery {
		b.pathValues = append(b.pathValues, len(b.text))
	}
	b.text = append(b.text, escapeQuery(text)...)
}

// keepsPath reports whether no value makes a path segment that is empty or relative. Some proxies
// decode slashes before they resolve "..", so that is checked in the decoded segment.
func (b *urlBuilder) keepsPath() bool {
	text := string(b.text)
	for _, at := range b.pathValues {
		segment := text[strings.LastIndexByte(text[:at], '/')+1:]
		if end := strings.IndexAny(segment, "/?#"); end >= 0 {
			segment = segment[:end]
		}
		decoded, err := url.PathUnescape(segment)
		if err != nil {
			continue // the URL is refused as invalid
		}
		names := strings.FieldsFunc(decoded, func(r rune) bool { return r == '/' || r == '\\' })
		if len(names) == 0 || slices.Contains(names, ".") || slices.Contains(names, "..") {
			return false
		}
	}
	return true
}

// escapeQuery escapes all but letters, digits and "-._~", which is right in a path too.
func escapeQuery(text string) string {
	return strings.ReplaceAll(url.QueryEscape(text), "+", "%20")
}

// escapeSegments escapes a secret in a path. It keeps slashes, since the tokens of some webhook
// services have several segments.
func escapeSegments(text string) string {
	return strings.ReplaceAll(url.PathEscape(text), "%2F", "/")
}
