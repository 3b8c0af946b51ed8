package sse_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/flows/internal/sse"
	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
)

const (
	content = "$.choices[0].delta.content"
	hello   = `data: {"choices":[{"delta":{"content":"hé"},"finish_reason":null}]}` + "\n\n"
	finish  = `data: {"choices":[{"delta":{},"finish_reason":"stop"}]}` + "\n\n"
	started = "event: message_start\ndata: {\"type\":\"message_start\"}\n\ndata: {\"delta\":{\"text\":\"a\"}}\n\n"
)

var streams = []struct{ name, path, input, text, err string }{
	{"ends with DONE", content, hello + hello + "data: [DONE]\n\n" + hello, "héhé", ""},
	{"DONE without an empty line", content, hello + "data: [DONE]", "hé", ""},
	{"ends after a reason", content, hello + finish, "hé", ""},
	{"cut between events", content, hello, "hé", sse.ErrCut.Error()},
	{"cut inside an event", "$.t", "data: {\"t\":\"a\"}\n\ndata: {\"t\":\"b", "a", sse.ErrCut.Error()},
	{"empty", content, "", "", sse.ErrCut.Error()},
	{"an error member", content, hello + "data: {\"error\":{\"message\":\"busy\"}}\n\ndata: [DONE]\n\n", "hé", "busy"},
	{"an error event", content, hello + "event: error\ndata: busy\n\n", "hé", "busy"},
	{"an error field", content, "error: busy\n\n", "", "busy"},
	{"named events", "$.delta.text", started + "event: message_stop\ndata: {}\n\n", "a", ""},
	{"named events that are cut", "$.delta.text", started, "a", sse.ErrCut.Error()},
	{"all line ends", "$.t", "\uFEFF: ping\r\rdata:{\"t\":\r\ndata: \"a\\n\"}\r\n\r\nid: 1\ndata: {\"t\":1,\"error\":null}\n\n", "a\n1", ""},
	{"plain text", "$", "data: a\ndata: b\n\ndata\n\ndata:  c\n\ndata: \"d\"\n\n", "a\nb cd", ""},
	{"DONE with a space", content, hello + "data: [DONE] \n\n", "hé", ""},
	{"the reason error", content, hello + strings.Replace(finish, "stop", "error", 1), "hé", "reported an error"},
	{"a malformed event", content, hello + "data: {\"choi\n\n" + hello + finish, "hé", "not valid JSON"},
	{"a ping as data", content, hello + "data: ping\n\n" + finish, "hé", ""},
	{"a split surrogate pair", "$.t", `data: {"t":"a\ud83d"}` + "\n\n" + `data: {"t":"\ude00b"}` + "\n\n", "a😀b", ""},
	{"another path", "$.text", hello + finish, "", sse.ErrNoText.Error()},
	{"one JSON document", content, `{"choices":[]}`, "", sse.ErrNotAStream.Error()},
}

func read(t *testing.T, from io.Reader, pathText string) (text string, err error) {
	t.Helper()
	path, err := jsonpath.Parse(pathText)
	if err != nil {
		t.Fatal(err)
	}
	err = sse.ReadText(from, path, func(piece string) error {
		text += piece
		return nil
	})
	return text, err
}

func TestReadText(t *testing.T) {
	for _, c := range streams {
		text, err := read(t, strings.NewReader(c.input), c.path)
		if text != c.text || (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%s: got %q, %v; want %q, %s", c.name, text, err, c.text, c.err)
		}
	}
	if _, err := read(t, strings.NewReader("data: "+strings.Repeat("x", 5<<20)), "$"); !strings.Contains(fmt.Sprint(err), "limit") {
		t.Errorf("a large event: %v", err)
	}
}

// FuzzReadText checks that the result does not depend on how the input is split.
func FuzzReadText(f *testing.F) {
	for _, c := range streams {
		f.Add(c.input)
	}
	f.Fuzz(func(t *testing.T, input string) {
		for _, path := range []string{"$", "$.t", content} {
			whole, errWhole := read(t, strings.NewReader(input), path)
			split, errSplit := read(t, iotest.OneByteReader(strings.NewReader(input)), path)
			if whole != split || fmt.Sprint(errWhole) != fmt.Sprint(errSplit) || !utf8.ValidString(whole) {
				t.Errorf("%s: %q, %v at once, but %q, %v byte by byte", path, whole, errWhole, split, errSplit)
			}
		}
	})
}
