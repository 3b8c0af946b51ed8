package openapi_test

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"
	"go.yaml.in/yaml/v3"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

const descriptionFile = "../../../docs/reference/openapi.yaml"

// description holds the parts of the OpenAPI document that the tests check.
type description struct {
	operations map[string]*operation         // by operationId
	schemas    map[string]*jsonschema.Schema // components.schemas
}

type operation struct {
	method, path string

	OperationID string
	Security    *[]map[string]any // nil for the default, which requires credentials
	Parameters  []parameter       // including those of the path
	RequestBody struct {
		Required bool
		Content  content
	}
	Responses map[string]struct {
		Headers map[string]parameter
		Content content
	}
}

// parameter is a parameter of a request, or a header of a response.
type parameter struct {
	Name, In string
	Required bool
	Schema   *jsonschema.Schema
}

// content maps media types, which may have wildcards, to their schemas.
type content map[string]struct{ Schema *jsonschema.Schema }

// allowsAnonymous reports whether the operation can be called without credentials.
func (o *operation) allowsAnonymous() bool {
	return o.Security != nil && (len(*o.Security) == 0 ||
		slices.ContainsFunc(*o.Security, func(schemes map[string]any) bool { return len(schemes) == 0 }))
}

func loadDescription(t *testing.T) *description {
	t.Helper()
	// The test cache ignores files outside this module, but make changes this variable with each
	// commit. Use -count=1 while you edit the description.
	_ = os.Getenv("KALAM_TEST_BUILD")
	text, err := os.ReadFile(descriptionFile)
	if err != nil {
		t.Fatal(err)
	}
	var root map[string]any
	if err := yaml.Unmarshal(text, &root); err != nil {
		t.Fatal(err)
	}
	var doc struct {
		Paths      map[string]map[string]any
		Components struct{ Schemas map[string]*jsonschema.Schema }
	}
	convert(t, expand(t, root, root), &doc)
	d := &description{operations: make(map[string]*operation), schemas: doc.Components.Schemas}
	for path, item := range doc.Paths {
		var shared []parameter
		convert(t, item["parameters"], &shared)
		delete(item, "parameters")
		for method, fields := range item {
			o := &operation{method: strings.ToUpper(method), path: path}
			convert(t, fields, o)
			o.Parameters = append(o.Parameters, shared...)
			if o.OperationID == "" || d.operations[o.OperationID] != nil {
				t.Fatalf("%s %s needs a unique operationId", o.method, path)
			}
			d.operations[o.OperationID] = o
		}
	}
	return d
}

// expand returns a copy of node in which each $ref is replaced by its target. It also closes every
// object schema: clients must accept unknown fields, but the server must send only described ones.
func expand(t *testing.T, root map[string]any, node any) any {
	switch node := node.(type) {
	case []any:
		list := make([]any, len(node))
		for i, item := range node {
			list[i] = expand(t, root, item)
		}
		return list
	case map[string]any:
		if ref, ok := node["$ref"].(string); ok {
			var target any = root
			for key := range strings.SplitSeq(strings.TrimPrefix(ref, "#/"), "/") {
				parent, _ := target.(map[string]any)
				if target = parent[key]; target == nil {
					t.Fatalf("$ref %s has no target", ref)
				}
			}
			return expand(t, root, target)
		}
		object := make(map[string]any)
		if node["properties"] != nil {
			object["additionalProperties"] = false
		}
		for key, value := range node {
			object[key] = expand(t, root, value)
		}
		return object
	}
	return node
}

// convert copies from into to by way of JSON.
func convert(t *testing.T, from, to any) {
	t.Helper()
	text, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(text, to)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestDescription_errorCodes(t *testing.T) {
	listed := loadDescription(t).schemas["ErrorCode"].Enum
	for _, info := range fault.Table() {
		i := slices.Index(listed, any(string(info.Code)))
		if i < 0 {
			t.Errorf("add %s to ErrorCode in %s", info.Code, descriptionFile)
			continue
		}
		listed = slices.Delete(listed, i, i+1)
	}
	if len(listed) > 0 {
		t.Errorf("ErrorCode has %v, which are repeated or not in commons/fault", listed)
	}
}
