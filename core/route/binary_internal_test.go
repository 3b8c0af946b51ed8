package route

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/trace"
	"github.com/kalamdb/kalamdb-go/internal/transport/fields"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// fill gives every field that JSON carries a value of its own.
func fill(v reflect.Value, n *int) {
	*n++
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p = time.Date(9000, 1, 2, 3, 4, 5, *n, time.UTC)
	case *trace.Context:
		*p = trace.New()
	case *fault.Code:
		*p = fault.NotLeader
	default:
		fillKind(v, n)
	}
}

func fillKind(v reflect.Value, n *int) {
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString(fmt.Sprint("s", *n))
	case v.CanInt():
		v.SetInt(int64(-*n))
	case v.CanUint():
		v.SetUint(uint64(*n%7 + 1))
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), n)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), n)
	case kind == reflect.Map:
		element := reflect.New(v.Type().Elem()).Elem()
		fill(element, n)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("key"), element)
	default:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Tag.Get("json") != "-" {
				fill(v.Field(i), n)
			}
		}
	}
}

func checkBinary[T any](t *testing.T, list func(*T, *fields.Codec)) {
	var empty, full T
	fill(reflect.ValueOf(&full).Elem(), new(int))
	for _, sent := range []*T{&empty, &full} {
		w := fields.Writer(nil)
		list(sent, w)
		data, _ := w.Result()
		got, r := new(T), fields.Reader(data)
		list(got, r)
		gotJSON, _ := json.Marshal(got)
		wantJSON, bad := json.Marshal(sent)
		if rest, err := r.Result(); err != nil || bad != nil || len(rest) > 0 || string(gotJSON) != string(wantJSON) {
			t.Errorf("add the missing field to binary.go (%v, %v):\ngot  %s\nwant %s", err, bad, gotJSON, wantJSON)
		}
	}
}

// A field that only the JSON has would be lost between nodes, even one that restricts an identity.
func TestBinary_hasEveryField(t *testing.T) {
	checkBinary(t, (*requestArgs).fields)
	checkBinary(t, (*stepHeader).fields)
	checkBinary(t, (*messageHeader).fields)
}

// toldSteps returns the binary steps that send each of msgs.
func toldSteps(t testing.TB, msgs ...live.Message) (steps []*remote.Step) {
	enc := &messageEncoder{send: func(s *remote.Step) error {
		steps = append(steps, &remote.Step{Data: append([]byte(nil), s.Data...)})
		return nil
	}}
	for _, m := range msgs {
		if enc.add(m, nil); enc.flush() != nil {
			t.Fatal("cannot encode", m)
		}
	}
	return steps
}

func insertion(column, text string) live.Changed {
	return live.Changed{Event: &live.Event{Type: live.Insert, Seq: 5,
		Columns: []result.Column{{Name: column, Kind: value.Text}}, Rows: [][]value.Value{{value.NewText(text)}}}}
}

func TestHearer_sharesOnlyEqualChanges(t *testing.T) {
	shared := new(sharedChanges)
	last := func(whole bool, msgs ...live.Message) *live.Event {
		l, h := new(heard), &messageDecoder{shared: shared, state: decodingState{whole: whole}}
		for _, s := range toldSteps(t, msgs...) {
			if err := h.deliver(s, l, nil); err != nil {
				t.Fatal(err)
			}
		}
		for i, m := range msgs {
			if got, want := text(l.msgs[i]), text(m); got != want {
				t.Fatalf("got  %s\nwant %s", got, want)
			}
		}
		return l.msgs[len(msgs)-1].(live.Changed).Event
	}
	ack := func(column string) live.Ack { return live.Ack{Columns: insertion(column, "").Columns} }
	for i := range 4 * sharedChangeSlots { // so that slots collide
		body := fmt.Sprint(i)
		first := last(false, ack("a"), insertion("a", body))
		if last(false, ack("a"), insertion("a", body)) != first {
			t.Fatal("an equal change is not shared")
		}
		if last(true, ack("a"), insertion("a", body)) == first {
			t.Fatal("clients with different encodings share a change")
		}
		last(true, ack("b"), insertion("b", body)) // the same bytes, for other columns
		for range 2 {                              // a shared change brings new columns
			last(false, ack("a"), insertion("c", body), insertion("c", "next"))
		}
	}
}

func FuzzBinary(f *testing.F) {
	call, _ := requestCall(funcRequest, session.Identity{Caller: "a"}, &exec.Request{SQL: "x", Params: []value.Value{value.NewID("b")}})
	f.Add(call.Data)
	f.Add(toldSteps(f, insertion("a", "b"))[0].Data)
	s := &responseWriter{binary: true, send: func(s *remote.Step) error { f.Add(s.Data); return nil }}
	_ = s.result(f.Context(), &exec.Result{Columns: []result.Column{{Name: "a"}}})
	_ = s.flush(&remote.Step{})
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, _, err := decodeRequest(&remote.Call{Func: funcRequest, Data: data}); err != nil && !fault.Is(err, fault.MalformedRequest) {
			t.Errorf("a request was refused with %v", err)
		}
		a := &responseReader{binary: true, buffered: []*remote.Step{{Data: data, Done: true}}}
		_ = a.deliver(func(*exec.Result) error { return nil })
		h := &messageDecoder{shared: new(sharedChanges)}
		_ = h.deliver(&remote.Step{Data: data}, new(heard), func(ident.LiveID) More { return nil })
	})
}
