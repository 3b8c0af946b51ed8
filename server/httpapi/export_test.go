package httpapi

import (
	"slices"
	"strings"
)

// RegisteredPaths returns the paths of all handlers, except the fallback for unknown paths. One
// that ends in a slash stands for everything below it.
func RegisteredPaths() []string {
	a := New(Options{})
	paths := slices.Clone(a.mux.patterns)
	for _, r := range a.counted { // some handlers bypass the router
		if strings.HasPrefix(r.path, "/") {
			paths = append(paths, r.path)
		}
	}
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return path == "/" })
}
