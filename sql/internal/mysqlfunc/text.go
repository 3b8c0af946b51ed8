package mysqlfunc

import (
	"encoding/base64"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/substr"
)

// texts count characters in texts and bytes in bytes.
var texts = []Function{
	{Name: "quote", Least: 1, Most: 1, Kind: always(value.Text), Call: quote, Nulls: true,
		Size: quotedSize},
	{Name: "left", Least: 2, Most: 2, Kind: always(value.Text), Call: left},
	{Name: "right", Least: 2, Most: 2, Kind: always(value.Text), Call: right},
	{Name: "substring", Least: 2, Most: 3, Kind: asFirst, Call: substring},
	{Name: "substr", Least: 2, Most: 3, Kind: asFirst, Call: substring},
	{Name: "mid", Least: 2, Most: 3, Kind: asFirst, Call: substring},
	{Name: "insert", Least: 4, Most: 4, Kind: always(value.Text), Call: insert,
		Size: insertedSize},
	{Name: "lpad", Least: 3, Most: 3, Kind: always(value.Text), Call: lpad, Size: paddedSize},
	{Name: "rpad", Least: 3, Most: 3, Kind: always(value.Text), Call: rpad, Size: paddedSize},
	{Name: "repeat", Least: 2, Most: 2, Kind: always(value.Text), Call: repeat, Size: repeatedSize},
	{Name: "space", Least: 1, Most: 1, Kind: always(value.Text), Call: space, Size: spaceSize},
	{Name: "reverse", Least: 1, Most: 1, Kind: asFirst, Call: reverse},
	{Name: "substring_index", Least: 3, Most: 3, Kind: always(value.Text), Call: substringIndex},
	{Name: "trim", Least: 1, Most: 2, Kind: asFirst, Call: trim(true, true)},
	{Name: "ltrim", Least: 1, Most: 2, Kind: asFirst, Call: trim(true, false)},
	{Name: "rtrim", Least: 1, Most: 2, Kind: asFirst, Call: trim(false, true)},
	{Name: "from_base64", Least: 1, Most: 1, Kind: always(value.Bytes), Call: fromBase64},
}

// offset returns where the character number n of v begins, from 0, and the length of
// the text when it has no more than n.
func offset(v value.Value, s string, n int64) int {
	if n >= int64(len(s)) {
		return len(s)
	}
	if v.Kind() == value.Bytes {
		return int(max(n, 0))
	}
	for i := range s {
		if n <= 0 {
			return i
		}
		n--
	}
	return len(s)
}

// length returns the characters of a text, or the bytes.
func length(v value.Value, s string) int64 {
	if v.Kind() == value.Bytes {
		return int64(len(s))
	}
	return int64(utf8.RuneCountInString(s))
}

func left(a []value.Value) (value.Value, error) {
	s := Text(a[0])
	return value.NewText(s[:offset(a[0], s, Integer(a[1]))]), nil
}

func right(a []value.Value) (value.Value, error) {
	s, n := Text(a[0]), Integer(a[1])
	if n <= 0 {
		return value.NewText(""), nil
	}
	return value.NewText(s[offset(a[0], s, length(a[0], s)-n):]), nil
}

// substring counts from 1, and from the end where the position is negative.
func substring(a []value.Value) (value.Value, error) {
	s, from := Text(a[0]), Integer(a[1])
	if from < 0 {
		if from += length(a[0], s) + 1; from <= 0 {
			from = 0
		}
	}
	if from == 0 {
		return like(a[0], ""), nil
	}
	s = s[offset(a[0], s, from-1):]
	if len(a) == 3 {
		s = s[:offset(a[0], s, Integer(a[2]))]
	}
	return like(a[0], s), nil
}

func insert(a []value.Value) (value.Value, error) {
	s, from, n := Text(a[0]), Integer(a[1]), Integer(a[2])
	if from < 1 || from > length(a[0], s) {
		return value.NewText(s), nil
	}
	start := offset(a[0], s, from-1)
	end := len(s)
	if n >= 0 {
		end = start + offset(a[0], s[start:], n)
	}
	return value.NewText(s[:start] + Text(a[3]) + s[end:]), nil
}

// padding returns what fills a text up to n characters, nothing of both if that is nothing.
// ok is false where there are no such texts.
func padding(a []value.Value) (s, fill string, ok bool) {
	s, fill = Text(a[0]), Text(a[2])
	want, has := Integer(a[1]), length(a[0], s)
	switch {
	case want < 0:
		return "", "", false
	case fill == "" && want > has:
		return "", "", true
	case want <= has:
		return s[:offset(a[0], s, want)], "", true
	}
	unit := length(a[0], fill)
	whole, rest := (want-has)/unit, (want-has)%unit
	return s, strings.Repeat(fill, int(whole)) + fill[:offset(a[0], fill, rest)], true
}

func lpad(a []value.Value) (value.Value, error) {
	s, fill, ok := padding(a)
	if !ok {
		return value.NullValue, nil
	}
	return value.NewText(fill + s), nil
}

func rpad(a []value.Value) (value.Value, error) {
	s, fill, ok := padding(a)
	if !ok {
		return value.NullValue, nil
	}
	return value.NewText(s + fill), nil
}

func repeat(a []value.Value) (value.Value, error) {
	s := Text(a[0])
	if s == "" {
		return value.NewText(""), nil
	}
	return value.NewText(strings.Repeat(s, int(max(Integer(a[1]), 0)))), nil
}

func space(a []value.Value) (value.Value, error) {
	return value.NewText(strings.Repeat(" ", int(max(Integer(a[0]), 0)))), nil
}

func reverse(a []value.Value) (value.Value, error) {
	s := Text(a[0])
	if a[0].Kind() == value.Bytes {
		b := []byte(s)
		slices.Reverse(b)
		return like(a[0], string(b)), nil
	}
	r := []rune(s)
	slices.Reverse(r)
	return value.NewText(string(r)), nil
}

func substringIndex(a []value.Value) (value.Value, error) {
	s, by, n := Text(a[0]), Text(a[1]), Integer(a[2])
	if by == "" || n == 0 {
		return value.NewText(""), nil
	}
	for at := 0; n > 0; n-- {
		i := substr.Index(s[at:], by)
		if i < 0 {
			return value.NewText(s), nil
		}
		if n == 1 {
			return value.NewText(s[:at+i]), nil
		}
		at += i + len(by)
	}
	for end := len(s); ; n++ {
		i := substr.LastIndex(s[:end], by)
		if i < 0 {
			return value.NewText(s), nil
		}
		if n == -1 {
			return value.NewText(s[i+len(by):]), nil
		}
		end = i
	}
}

// fromBase64 returns NULL for what is not base64. White space is skipped.
func fromBase64(a []value.Value) (value.Value, error) {
	s := strings.Map(func(r rune) rune {
		if strings.ContainsRune(" \t\r\n", r) {
			return -1
		}
		return r
	}, Text(a[0]))
	b, err := base64.StdEncoding.DecodeString(s)
	if err != nil {
		return value.NullValue, nil
	}
	return value.NewString(value.Bytes, string(b)), nil
}

// trim takes a text, or spaces, from the begin and the end of another, as often as it
// stands there.
func trim(begin, end bool) func([]value.Value) (value.Value, error) {
	return func(a []value.Value) (value.Value, error) {
		s, by := Text(a[0]), " "
		if len(a) == 2 {
			by = Text(a[1])
		}
		for by != "" && begin && strings.HasPrefix(s, by) {
			s = s[len(by):]
		}
		for by != "" && end && strings.HasSuffix(s, by) {
			s = s[:len(s)-len(by)]
		}
		return like(a[0], s), nil
	}
}

var quotes = strings.NewReplacer(`\`, `\\`, `'`, `\'`, "\x00", `\0`, "\x1a", `\Z`)

// quote writes a text as a literal, NULL as that word.
func quote(a []value.Value) (value.Value, error) {
	if a[0].IsNull() {
		return value.NewText("NULL"), nil
	}
	return value.NewText("'" + quotes.Replace(Text(a[0])) + "'"), nil
}
