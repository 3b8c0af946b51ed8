package openapi_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

const typeJSON = "application/json"

// client builds requests from the description, as a generated client would, and validates the
// responses against it.
type client struct {
	*description
	t         *testing.T
	server    *servertest.Server
	auth      servertest.Header // nil for no credentials
	succeeded map[string]bool   // by operationId
}

// args holds parameters by name, wherever they go. The keys Accept and Content-Type set these
// headers, and the key body sets the body, which is JSON by default.
type args map[string]string

type response struct {
	header http.Header
	body   []byte
}

// field returns a string field of a JSON response.
func (r response) field(t *testing.T, name string) string {
	t.Helper()
	var fields map[string]any
	err := json.Unmarshal(r.body, &fields)
	value, ok := fields[name].(string)
	if err != nil || !ok {
		t.Fatalf("the response has no %s: %s", name, r.body)
	}
	return value
}

// as returns a client with other credentials.
func (c client) as(auth servertest.Header) client {
	c.auth = auth
	return c
}

// call runs an operation and expects a status. A request that should succeed must be valid too.
func (c client) call(id string, status int, a args) response {
	c.t.Helper()
	o := c.operations[id]
	if o == nil {
		c.t.Fatalf("the description has no operation %s", id)
	}
	res, body := c.send(o, a)
	if res.StatusCode != status {
		c.t.Fatalf("%s: status %d, want %d: %.300s", id, res.StatusCode, status, body)
	}
	if err := checkResponse(o, res, body); err != nil {
		c.t.Errorf("%s: response %d: %v\n%.500s", id, status, err, body)
	}
	if status < http.StatusBadRequest {
		c.succeeded[id] = true
		if err := c.checkRequest(o, a); err != nil {
			c.t.Errorf("%s: the server accepted a request that the description does not: %v", id, err)
		}
	}
	return response{res.Header, body}
}

func (c client) send(o *operation, a args) (*http.Response, []byte) {
	c.t.Helper()
	path, query, header := o.path, url.Values{}, http.Header{}
	for name, value := range a {
		i := slices.IndexFunc(o.Parameters, func(p parameter) bool { return p.Name == name })
		switch {
		case name == "body":
		case name == "Accept" || name == "Content-Type" || i >= 0 && o.Parameters[i].In == "header":
			header.Set(name, value)
		case i < 0:
			c.t.Fatalf("%s has no parameter %s", o.OperationID, name)
		case o.Parameters[i].In == "path":
			path = strings.Replace(path, "{"+name+"}", url.PathEscape(value), 1)
		default:
			query.Set(name, value)
		}
	}
	if a["body"] != "" {
		header.Set("Content-Type", cmp.Or(a["Content-Type"], typeJSON))
	}
	if c.auth != nil {
		c.auth(header)
	}
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	req, err := http.NewRequestWithContext(c.t.Context(), o.method, c.server.URL+path, strings.NewReader(a["body"]))
	if err != nil {
		c.t.Fatal(err)
	}
	req.Header = header
	transport := &http.Transport{ResponseHeaderTimeout: timelimit.Patience} // it follows no redirects
	defer transport.CloseIdleConnections()
	res, err := transport.RoundTrip(req)
	if err != nil {
		c.t.Fatalf("%s: %v", o.OperationID, err)
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode == http.StatusSwitchingProtocols {
		return res, nil
	}
	body, err := io.ReadAll(res.Body)
	if err != nil {
		c.t.Fatalf("%s: %v", o.OperationID, err)
	}
	return res, body
}

func (c client) checkRequest(o *operation, a args) error {
	var errs []error
	if c.auth == nil && !o.allowsAnonymous() {
		errs = append(errs, errors.New("credentials are missing"))
	}
	for _, p := range o.Parameters {
		errs = append(errs, p.check(p.Name, a[p.Name]))
	}
	if a["body"] != "" {
		errs = append(errs, o.RequestBody.Content.check(cmp.Or(a["Content-Type"], typeJSON), []byte(a["body"])))
	} else if o.RequestBody.Required {
		errs = append(errs, errors.New("the body is missing"))
	}
	return errors.Join(errs...)
}

func checkResponse(o *operation, res *http.Response, body []byte) error {
	described, ok := o.Responses[strconv.Itoa(res.StatusCode)]
	if !ok && res.StatusCode >= http.StatusBadRequest {
		described, ok = o.Responses["default"]
	}
	if !ok {
		return errors.New("the status is not described")
	}
	var errs []error
	for name, h := range described.Headers {
		errs = append(errs, h.check(name, res.Header.Get(name)))
	}
	if len(body) > 0 || len(described.Content) > 0 {
		errs = append(errs, described.Content.check(res.Header.Get("Content-Type"), body))
	}
	return errors.Join(errs...)
}

// check validates the text of a parameter, which is empty if the parameter is absent.
func (p parameter) check(name, text string) (err error) {
	switch {
	case text == "" && p.Required:
		err = errors.New("missing")
	case text == "":
	case p.Schema.Type == "string":
		err = validate(p.Schema, text)
	default:
		err = validateJSON(p.Schema, []byte(text))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// check verifies that the type of a body is described, and validates the body if it is JSON.
func (c content) check(contentType string, body []byte) error {
	mediaType, _, err := mime.ParseMediaType(contentType)
	if err != nil {
		return fmt.Errorf("Content-Type %q: %w", contentType, err)
	}
	major, _, _ := strings.Cut(mediaType, "/")
	for _, key := range []string{mediaType, major + "/*", "*/*"} {
		if described, ok := c[key]; ok && key == typeJSON {
			return validateJSON(described.Schema, body)
		} else if ok {
			return nil
		}
	}
	return fmt.Errorf("the type %s is not among %v", mediaType, slices.Sorted(maps.Keys(c)))
}

func validateJSON(schema *jsonschema.Schema, text []byte) error {
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		return err
	}
	return validate(schema, value)
}

func validate(schema *jsonschema.Schema, value any) error {
	resolved, err := schema.Resolve(nil)
	if err != nil {
		return err
	}
	return resolved.Validate(value)
}
