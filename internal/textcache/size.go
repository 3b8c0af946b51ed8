package textcache

import (
	"reflect"
	"slices"
	"sync"
	"time"
)

// SizeOf returns the memory that the values refer to. It is [Sizer.SizeOf] without shared types.
func SizeOf(values ...any) int { return Sizer{}.SizeOf(values...) }

// Sizer measures values by reflection.
type Sizer struct {
	// Shared lists pointer and slice types that are not followed, because their targets stay in
	// memory anyway.
	Shared []reflect.Type
}

// SizeOf returns the memory that the values refer to, counting each object once. Nothing that it
// reaches may be modified meanwhile. It does not look into closures, channels, the types of package
// sync, or a struct that has a mutex. A substring counts with its own length only.
func (s Sizer) SizeOf(values ...any) int {
	w := sizeWalk{shared: s.Shared, seen: make(map[object]struct{})}
	for _, v := range values {
		w.addBoxed(reflect.ValueOf(v))
	}
	return w.bytes
}

const (
	// closureBytes is the assumed size of a closure, without the objects that it refers to.
	closureBytes = 48
	// longString is the length from which it is worth checking whether a string was counted before.
	longString = 128
)

type sizeWalk struct {
	shared []reflect.Type
	seen   map[object]struct{}
	bytes  int
}

// object identifies a piece of memory. A struct and its first field differ in their sizes.
type object struct {
	address uintptr
	size    int
}

// count adds the memory that v points to, and reports whether it was new.
func (w *sizeWalk) count(v reflect.Value, size int) bool {
	before := len(w.seen)
	if w.seen[object{v.Pointer(), size}] = struct{}{}; len(w.seen) == before {
		return false
	}
	w.bytes += allocated(size)
	return true
}

// addBoxed adds the contents of an interface.
func (w *sizeWalk) addBoxed(v reflect.Value) {
	if v.IsValid() && v.Kind() != reflect.Pointer {
		w.bytes += allocated(int(v.Type().Size()))
	}
	w.add(v)
}

// add adds what v refers to, but not v itself.
func (w *sizeWalk) add(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if v.Len() < longString {
			w.bytes += allocated(v.Len())
		} else {
			w.count(v, v.Len())
		}
	case reflect.Pointer:
		if w.follows(v) && w.count(v, int(v.Type().Elem().Size())) {
			w.add(v.Elem())
		}
	case reflect.Slice:
		if w.follows(v) && w.count(v, v.Cap()*int(v.Type().Elem().Size())) {
			w.addElements(v.Slice(0, v.Cap()))
		}
	case reflect.Array:
		w.addElements(v)
	case reflect.Struct:
		for _, i := range referenceFields(v.Type()) {
			w.add(v.Field(i))
		}
	case reflect.Interface:
		w.addBoxed(v.Elem())
	case reflect.Map:
		const header, leastSlots = 48, 4
		if !v.IsNil() && w.count(v, header+max(v.Len(), leastSlots)*mapBytesPerSlot(v.Type())) {
			for entries := v.MapRange(); entries.Next(); {
				w.add(entries.Key())
				w.add(entries.Value())
			}
		}
	case reflect.Func:
		if !v.IsNil() {
			w.bytes += closureBytes
		}
	}
}

func (w *sizeWalk) follows(v reflect.Value) bool {
	return !v.IsNil() && v.Type() != reflect.TypeFor[*time.Location]() &&
		!slices.Contains(w.shared, v.Type())
}

func (w *sizeWalk) addElements(v reflect.Value) {
	if hasReferences(v.Type().Elem()) {
		for i := range v.Len() {
			w.add(v.Index(i))
		}
	}
}

// allocated returns about how much the allocator takes for n bytes.
func allocated(n int) int {
	const largestClass, page = 32 << 10, 8 << 10
	switch {
	case n > largestClass:
		return (n + page - 1) &^ (page - 1)
	case n > 256:
		n += n / 8
	}
	return (n + 15) &^ 15
}

// mapBytesPerSlot returns the memory of one entry in a map that has just grown.
func mapBytesPerSlot(t reflect.Type) int {
	return (int(t.Key().Size()+t.Elem().Size()) + 1) * 5 / 2
}

func hasReferences(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.String, reflect.Pointer, reflect.Slice, reflect.Interface, reflect.Map, reflect.Func:
		return true
	case reflect.Array:
		return hasReferences(t.Elem())
	case reflect.Struct:
		return len(referenceFields(t)) > 0
	}
	return false
}

var fieldsByType sync.Map // the results of referenceFields

// referenceFields returns the indexes of the fields of a struct that a walk must visit.
func referenceFields(t reflect.Type) []int {
	if known, ok := fieldsByType.Load(t); ok {
		return known.([]int)
	}
	var indexes []int
	mutable := t.PkgPath() == "sync" || t.PkgPath() == "sync/atomic"
	for f := range t.Fields() {
		mutable = mutable || f.Type == reflect.TypeFor[sync.Mutex]() ||
			f.Type == reflect.TypeFor[sync.RWMutex]()
		if hasReferences(f.Type) {
			indexes = append(indexes, f.Index[0])
		}
	}
	if mutable {
		indexes = nil
	}
	fieldsByType.Store(t, indexes)
	return indexes
}
