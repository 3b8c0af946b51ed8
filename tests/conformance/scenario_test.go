package conformance

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// object is a JSON object. Its numbers are json.Number, so they keep their digits.
type object = map[string]any

// scenario is one file of the folder scenarios. README.md describes its fields.
type scenario struct {
	name string

	About     string `json:"about"`
	Needs     string `json:"needs,omitempty"`
	TokenOnly bool   `json:"token_only,omitempty"`
	BatchSize int    `json:"batch_size,omitempty"`
	Steps     []step `json:"steps"`
}

type step struct {
	Note  string `json:"note,omitempty"`
	Needs string `json:"needs,omitempty"`

	// The app's side.
	App  object `json:"app,omitempty"`
	Sees object `json:"sees,omitempty"`

	// The network.
	Client   object `json:"client,omitempty"`
	Server   object `json:"server,omitempty"`
	Close    object `json:"close,omitempty"`
	Request  object `json:"request,omitempty"`
	Response object `json:"response,omitempty"`
	Fault    string `json:"fault,omitempty"`
	Invented bool   `json:"invented,omitempty"`

	// Statements that only the recorder runs.
	Root  string `json:"root,omitempty"`
	SQL   string `json:"sql,omitempty"`
	Group string `json:"group,omitempty"`
}

// The values of step.Fault.
const (
	loseSocket   = "lose_socket"
	loseResponse = "lose_response"
	expireToken  = "expire_token"
	shortenToken = "shorten_token"
)

// The login with which every scenario starts.
const (
	user         = "alice"
	password     = "password of alice"
	firstAccess  = "access-1"
	firstRefresh = "refresh-1"
)

const (
	pathSQL     = "/v1/api/sql"
	pathLogin   = "/v1/api/auth/login"
	pathRefresh = "/v1/api/auth/refresh"
)

func (s *scenario) path() string { return filepath.Join("scenarios", s.name+".json") }

func loadScenarios(t *testing.T) []*scenario {
	t.Helper()
	paths, err := filepath.Glob("scenarios/*.json")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found no scenarios: %v", err)
	}
	var all []*scenario
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		s := &scenario{name: strings.TrimSuffix(filepath.Base(path), ".json")}
		if err := decode(data, s); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		all = append(all, s)
	}
	return all
}

func decode(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	d.DisallowUnknownFields()
	return d.Decode(v)
}

// encode returns the JSON of a value that consists of JSON's types.
func encode(v any) string {
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err)
	}
	return strings.TrimSpace(text.String())
}

// field returns the value at a path of keys, or the zero value if it is missing or not a T.
func field[T any](v any, path ...string) T {
	for _, key := range path {
		o, _ := v.(object)
		v = o[key]
	}
	result, _ := v.(T)
	return result
}

// transform returns a deep copy of o, with the result of f for each member of an object. f gets
// the inner members first.
func transform(o object, f func(key string, v any) any) object {
	if o == nil {
		return nil
	}
	var visit func(v any) any
	visit = func(v any) any {
		switch v := v.(type) {
		case object:
			return transform(v, f)
		case []any:
			list := make([]any, len(v))
			for i := range v {
				list[i] = visit(v[i])
			}
			return list
		}
		return v
	}
	result := make(object, len(o))
	for key, v := range o {
		result[key] = f(key, visit(v))
	}
	return result
}

func clone(o object) object { return transform(o, func(_ string, v any) any { return v }) }

// integer returns a number or a string of digits as an int, and 0 for any other value.
func integer(v any) int {
	n, _ := strconv.Atoi(fmt.Sprint(v))
	return n
}
