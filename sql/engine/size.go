package engine

import (
	"reflect"

	"github.com/kalamdb/kalamdb-go/internal/textcache"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// compiledSizer leaves out the engine and the definitions, which belong to the catalogue.
var compiledSizer = textcache.Sizer{Shared: []reflect.Type{
	reflect.TypeFor[*Engine](), reflect.TypeFor[*ddl.Table](), reflect.TypeFor[*ddl.Column](),
	reflect.TypeFor[*ddl.Index](), reflect.TypeFor[*ddl.View](), reflect.TypeFor[*ddl.Policy](),
}}

// compiledBytes returns the memory that stays in use if compiled is kept after the execution. b
// must have built its expressions, and compiled must include their trees, such as the
// rel.Statement. If it has a rowProgram, pass x.Args too.
//
// The result covers the statement's text, the trees, the closures, and the constants that were
// folded while planning. Constants that are computed at run time belong to a frame, and are not
// included.
//
// Names in a tree point into the text. So the text must not be part of a longer string: scan a
// copy, such as the key that textcache.Cache.Load passes.
func (x *execution) compiledBytes(b *expr.Builder, compiled ...any) int {
	return b.ClosureBytes() + compiledSizer.SizeOf(append(compiled, x.text.SQL)...)
}
