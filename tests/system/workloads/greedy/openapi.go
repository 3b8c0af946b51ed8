package greedy

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// field is a part of a request that the sender chooses.
type field struct {
	in   string // path, query, header or body
	name string
}

func readProjectFile(path string) ([]byte, error) {
	root, err := testkit.Root()
	if err != nil {
		return nil, err
	}
	return os.ReadFile(filepath.Join(root, filepath.FromSlash(path)))
}

// compareEntries fails unless the product and the workload list the same names.
func compareEntries(what string, product, entries []string) (err error) {
	for _, name := range product {
		if !slices.Contains(entries, name) {
			err = errors.Join(err,
				fmt.Errorf("the %s %q has no entry in tests/system/workloads/greedy", what, name))
		}
	}
	for _, name := range entries {
		if !slices.Contains(product, name) {
			err = errors.Join(err, fmt.Errorf("the product has no %s %q; delete its entry", what, name))
		}
	}
	return err
}

// readRoutes returns the fields of each route of openapi.yaml, by names such as "GET /healthz".
func readRoutes() (map[string][]field, error) {
	text, err := readProjectFile("docs/reference/openapi.yaml")
	if err != nil {
		return nil, err
	}
	var document object
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	// lookup follows keys and references, and returns nil if there is no such object.
	var lookup func(v any, keys ...string) object
	lookup = func(v any, keys ...string) object {
		o, _ := v.(object)
		if target, is := o["$ref"].(string); is {
			o = lookup(document, strings.Split(target, "/")[1:]...)
		}
		if len(keys) == 0 {
			return o
		}
		return lookup(o[keys[0]], keys[1:]...)
	}
	routes := map[string][]field{}
	for path, item := range lookup(document, "paths") {
		for method, operation := range lookup(item) {
			if lookup(operation, "responses") == nil {
				continue
			}
			var fields []field
			shared, _ := lookup(item)["parameters"].([]any)
			own, _ := lookup(operation)["parameters"].([]any)
			for _, p := range slices.Concat(shared, own) {
				fields = append(fields, field{fmt.Sprint(lookup(p)["in"]), fmt.Sprint(lookup(p)["name"])})
			}
			members := lookup(operation, "requestBody", "content", "application/json", "schema",
				"properties")
			for _, name := range slices.Sorted(maps.Keys(members)) {
				fields = append(fields, field{"body", name})
			}
			routes[strings.ToUpper(method)+" "+path] = fields
		}
	}
	return routes, nil
}
