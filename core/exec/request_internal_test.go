package exec

import (
	"reflect"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/trace"
)

// A field that the conversions leave out would be ignored without an error.
func TestRequest_keepsEveryField(t *testing.T) {
	for field := range reflect.TypeFor[Request]().Fields() {
		var req Request
		switch v := reflect.ValueOf(&req).Elem().FieldByIndex(field.Index); v.Kind() {
		case reflect.String:
			v.SetString("set")
		case reflect.Bool:
			v.SetBool(true)
		case reflect.Pointer:
			v.Set(reflect.New(field.Type.Elem()))
		case reflect.Slice:
			v.Set(reflect.MakeSlice(field.Type, 1, 1))
		case reflect.Map:
			v.Set(reflect.MakeMap(field.Type))
		case reflect.Struct:
			req.Trace = trace.New()
		default:
			v.Set(reflect.ValueOf(1).Convert(field.Type))
		}
		if got := exported(new(req.internal())); reflect.ValueOf(got).IsZero() || !reflect.DeepEqual(got, req) {
			t.Errorf("%s is lost", field.Name)
		}
	}
}
