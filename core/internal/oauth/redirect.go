package oauth

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// maxRedirectBytes bounds redirect_to, which travels to the provider inside the state.
const maxRedirectBytes = 1024

// target is a URL to which a sign-in returns, without its query.
type target struct{ scheme, host, path string }

// notForApps are the schemes that a browser handles itself.
var notForApps = []string{"javascript", "vbscript", "data", "file", "blob", "about", "filesystem"}

func (t target) isWeb() bool { return t.scheme == "http" || t.scheme == "https" }

// parseTarget accepts only URLs that this server and a browser read in the same way. Its error
// continues a sentence that starts with the URL.
func parseTarget(text string) (target, error) {
	if len(text) > maxRedirectBytes {
		return target{}, fmt.Errorf("is longer than %d bytes", maxRedirectBytes)
	}
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' || r == '\\' }) {
		return target{}, errors.New("must be ASCII without spaces and backslashes; percent-encode them")
	}
	if strings.Contains(text, "#") {
		return target{}, errors.New("must not have a fragment, since the result is returned in one")
	}
	u, err := url.Parse(text)
	if err != nil {
		u = new(url.URL)
	}
	t := target{u.Scheme, strings.ToLower(u.Host), u.EscapedPath()}
	switch {
	case t.scheme == "" || u.Opaque != "" || t.isWeb() && u.Hostname() == "" ||
		slices.Contains(notForApps, t.scheme):
		return t, errors.New("must be a URL such as https://app.example.com/ or com.example.app:/done")
	case u.User != nil:
		return t, errors.New("must not contain a user or password")
	case strings.Contains(u.Path, `\`) || strings.Contains(u.Path, "/..") ||
		strings.Contains(u.Path+"/", "/./"):
		return t, errors.New("must not have dot segments or backslashes in its path")
	}
	if t.isWeb() {
		t.host = strings.TrimSuffix(t.host, map[string]string{"http": ":80", "https": ":443"}[t.scheme])
	}
	if t.path == "" {
		t.path = "/"
	}
	return t, nil
}

// allowList is the value of auth.redirect_urls.
type allowList []target

func parseAllowList(urls []string) (list allowList, _ error) {
	for _, text := range urls {
		t, err := parseTarget(text)
		if err == nil && strings.ContainsAny(text, "*?") {
			err = errors.New("must not have a wildcard or query; end it in / to allow all paths below it")
		}
		if err != nil {
			return nil, fault.New(fault.InvalidParameter, "the redirect URL %.128q %v", text, err)
		}
		list = append(list, t)
	}
	return list, nil
}

// check refuses a redirect_to that is not on the list.
func (list allowList) check(text string) (target, error) {
	if text == "" {
		return target{}, fault.New(fault.InvalidParameter,
			"redirect_to is required; set it to a page of your app that is in auth.redirect_urls")
	}
	t, err := parseTarget(text)
	if err != nil {
		return t, fault.New(fault.InvalidParameter, "redirect_to %.128q %v", text, err)
	}
	for _, allowed := range list {
		below := strings.HasSuffix(allowed.path, "/") && strings.HasPrefix(t.path, allowed.path)
		if t.scheme == allowed.scheme && t.host == allowed.host && (below || t.path == allowed.path) {
			return t, nil
		}
	}
	return t, fault.New(fault.PermissionDenied,
		"redirect_to %.128q is not allowed; if it is your app, add it to auth.redirect_urls", text)
}

// withError returns the location that reports an error to the app.
func withError(redirectTo string, err error) string {
	f := fault.From(replica.NotForwarded(err))
	message := f.Message
	if f.Code == fault.Internal {
		message = "internal error; see the server's log for details"
	}
	// Both URLSearchParams and decodeURIComponent read %20 as a space.
	return redirectTo + "#kalam_error=" + string(f.Code) + "&kalam_message=" +
		strings.ReplaceAll(url.QueryEscape(message), "+", "%20")
}
