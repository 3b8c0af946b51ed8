package jsonpath_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
)

func TestPath_Walk(t *testing.T) {
	for _, test := range []struct{ path, want string }{
		{`$`, `$ $.a $.a[0] $.a[1] $.a[2] $.a[2].b $.a[2].c $.a[2].c[0] $.o $.o.b $.o.é $.bb $."d e"`},
		{`$.a[last].c`, `$.a[2].c $.a[2].c[0]`},
		{`$.a[0 to 1]`, `$.a[0] $.a[1]`},
		{`$.bb[0]`, `$.bb`},
		{`$.bb[*]`, ``},
		{`$.*.b`, `$.o.b`},
		{`$**.b`, `$.a[2].b $.o.b`},
		{`$**.***.b`, `$.a[2].b $.o.b`},
	} {
		var got []string
		mustParse(t, test.path).Walk(mustDecode(t, doc), func(location []byte, _ any) bool {
			got = append(got, string(location))
			return true
		})
		if strings.Join(got, " ") != test.want {
			t.Errorf("Walk(%s) visits %s, want %s", test.path, got, test.want)
		}
	}
}

func TestPath_Find_ReturnsEachPartOnce(t *testing.T) {
	for _, test := range []struct{ doc, path, want string }{
		{`[1,1]`, `$**[0]`, `[1,1]`},
		{`{"a":{"a":{"b":1}}}`, `$**.a**.b`, `[1]`},
	} {
		path, doc := mustParse(t, test.path), mustDecode(t, test.doc)
		if got, err := path.Find(doc, 2); err != nil || !reflect.DeepEqual(got, mustDecode(t, test.want)) {
			t.Errorf("%s in %s = %v, %v; want %s", test.path, test.doc, got, err, test.want)
		}
		if _, err := path.Find(doc, 0); !errors.Is(err, jsonpath.ErrTooMany) {
			t.Errorf("%s with a limit of 0 returns %v, want ErrTooMany", test.path, err)
		}
	}
}

func TestPath_Walk_Stops(t *testing.T) {
	visits := 0
	mustParse(t, "$").Walk(mustDecode(t, doc), func([]byte, any) bool {
		visits++
		return visits < 3
	})
	if visits != 3 {
		t.Errorf("got %d visits, want 3", visits)
	}
}
