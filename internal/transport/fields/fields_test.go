package fields_test

import (
	"bytes"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/transport/fields"
)

type message struct {
	On, Off bool
	Small   uint8
	Signed  int64
	Names   []string
	Inner   *message
	Rare    *map[string]int
}

func (m *message) fields(c *fields.Codec) {
	fields.Flags(c, &m.Off, &m.On)
	fields.Int(c, &m.Small)
	fields.Int(c, &m.Signed)
	fields.List(c, &m.Names, fields.String[string])
	fields.Optional(c, &m.Inner, (*message).fields)
	fields.JSON(c, &m.Rare)
}

func encode(t testing.TB, content func(*fields.Codec)) []byte {
	w := fields.Writer(nil)
	fields.Group(w, content)
	data, err := w.Result()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func decode(data []byte, content func(*fields.Codec)) ([]byte, error) {
	r := fields.Reader(data)
	fields.Group(r, content)
	return r.Result()
}

var full = message{On: true, Small: 255, Signed: math.MinInt64, Names: []string{"", strings.Repeat("\xff", 300)},
	Inner: &message{Inner: &message{}}, Rare: &map[string]int{"a": 1}}

func TestCodec_roundTrip(t *testing.T) {
	data := encode(t, full.fields)
	var got message
	if rest, err := decode(append(data, "rest"...), got.fields); err != nil || string(rest) != "rest" ||
		!reflect.DeepEqual(got, full) {
		t.Errorf("got %+v and %q: %v", got, rest, err)
	}
	for n := 1; n < len(data); n++ {
		if _, err := decode(data[:n], new(message).fields); err == nil {
			t.Fatalf("the first %d bytes were accepted", n)
		}
	}
}

func TestCodec_otherReleases(t *testing.T) {
	var old message
	oldFields := func(c *fields.Codec) {
		fields.Flags(c, &old.Off)
		fields.Int(c, &old.Small)
	}
	if rest, err := decode(encode(t, full.fields), oldFields); err != nil || len(rest) > 0 || old.Small != 255 {
		t.Errorf("an older reader got %+v and %q: %v", old, rest, err)
	}
	data := encode(t, oldFields)
	var got message
	if _, err := decode(data, got.fields); err != nil || !reflect.DeepEqual(got, old) ||
		!bytes.Equal(data, []byte{3, 0, 0xFF, 1}) {
		t.Errorf("a newer reader got %+v from %x: %v", got, data, err)
	}
	if _, err := decode([]byte{3, 0, 0x80, 2}, got.fields); err == nil {
		t.Error("256 was read into a byte")
	}
}

func FuzzReader(f *testing.F) {
	f.Add(encode(f, full.fields))
	f.Fuzz(func(t *testing.T, data []byte) {
		var first, second message
		if _, err := decode(data, first.fields); err != nil {
			return
		}
		encoded := encode(t, first.fields)
		if _, err := decode(encoded, second.fields); err != nil || !bytes.Equal(encode(t, second.fields), encoded) {
			t.Errorf("%+v came back as %+v: %v", first, second, err)
		}
	})
}
