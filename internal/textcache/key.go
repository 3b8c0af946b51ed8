package textcache

import (
	"reflect"
	"strings"
)

// Copy returns v with its own copies of the strings in it, including those in nested structs and
// arrays, but of nothing behind a pointer, slice or interface. Use it for an id or a name that
// outlives the request that it may be a part of.
func Copy[T any](v T) T {
	visitStrings(reflect.ValueOf(&v).Elem(), func(s *string) { *s = strings.Clone(*s) })
	return v
}

// copyKey returns a key that is equal to key but shares no string with it, and the memory of its
// strings. If that exceeds limit, the key can't be cached and is not copied in full.
func copyKey[K comparable](key K, limit int) (own K, bytes int) {
	visitStrings(reflect.ValueOf(&key).Elem(), func(s *string) {
		if bytes += allocated(len(*s)); bytes <= limit {
			*s = strings.Clone(*s)
		}
	})
	return key, bytes
}

// visitStrings calls visit for each string that is stored in v itself, which must be addressable.
func visitStrings(v reflect.Value, visit func(*string)) {
	switch v.Kind() {
	case reflect.String:
		visit((*string)(v.Addr().UnsafePointer())) // SetString refuses unexported fields
	case reflect.Struct:
		for i := range v.NumField() {
			visitStrings(v.Field(i), visit)
		}
	case reflect.Array:
		if hasReferences(v.Type()) {
			for i := range v.Len() {
				visitStrings(v.Index(i), visit)
			}
		}
	}
}
