package conformance

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// either is the key of an object that stands for any one of the values in its list.
const either = "$either"

// matches reports whether got is the value that a scenario wants. leaf compares the values that
// are not lists or objects in the scenario. A missing member matches only an alternative of null.
func matches(want, got any, leaf func(want, got any) bool) bool {
	equal := func(want, got any) bool { return matches(want, got, leaf) }
	switch want := want.(type) {
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(want, list, equal)
	case object:
		if options, ok := want[either].([]any); ok {
			return slices.ContainsFunc(options, func(option any) bool { return equal(option, got) })
		}
		members, ok := got.(object)
		for key := range members {
			if _, wanted := want[key]; !wanted {
				return false
			}
		}
		for key, value := range want {
			member, present := members[key]
			if !present && value == nil || !equal(value, member) {
				return false
			}
		}
		return ok
	}
	return leaf(want, got)
}

// sameJSON compares two values on the wire. 2 equals 2.0, but integers are compared exactly.
func sameJSON(want, got any) bool {
	a, wantsNumber := want.(json.Number)
	b, isNumber := got.(json.Number)
	if !wantsNumber || !isNumber || !strings.ContainsAny(string(a+b), ".eE") {
		return want == got
	}
	x, errX := a.Float64()
	y, errY := b.Float64()
	return errX == nil && errY == nil && x == y
}

// sameValue compares a value in the protocol's form with one that an adapter reports.
func sameValue(want, got any) bool {
	text, isText := want.(string)
	if number, ok := got.(json.Number); ok && isText { // a BIGINT
		return string(number) == text && !strings.Contains(text, ".")
	}
	tagged, ok := got.(object)
	if !ok || len(tagged) != 1 {
		return sameJSON(want, got)
	}
	for tag, value := range tagged {
		switch tag {
		case "$int":
			return want == value || want == json.Number(fmt.Sprint(value))
		case "$decimal", "$bytes", "$date", "$uuid":
			return isText && want == value
		case "$timestamp":
			return sameInstant(text, fmt.Sprint(value))
		case "$time":
			return microseconds(text) == value
		}
	}
	return false
}

func sameInstant(want, got string) bool {
	if len(want) == len(time.DateOnly) {
		want += "T00:00:00Z"
	}
	a, errA := time.Parse(time.RFC3339Nano, want)
	b, errB := time.Parse(time.RFC3339Nano, got)
	return errA == nil && errB == nil && a.Equal(b)
}

// microseconds converts a TIME such as -01:02:03.5, and returns "" for any other text.
func microseconds(text string) string {
	d, err := time.ParseDuration(strings.Replace(strings.Replace(text, ":", "h", 1), ":", "m", 1) + "s")
	if err != nil {
		return ""
	}
	return strconv.FormatInt(d.Microseconds(), 10)
}

// sameRows compares two results. Without an order, it compares them as multisets.
func sameRows(want, got []any, ordered bool) bool {
	if ordered || len(want) != len(got) {
		return matches(want, got, sameValue)
	}
	left := slices.Clone(got)
	for _, row := range want {
		i := slices.IndexFunc(left, func(other any) bool { return matches(row, other, sameValue) })
		if i < 0 {
			return false
		}
		left = slices.Delete(left, i, i+1)
	}
	return true
}

// dropEmpty removes the members that mean the same as a missing one: null, false, "", [] and {}.
func dropEmpty(o object) {
	for key, value := range o {
		if slices.Contains([]string{"null", "false", `""`, "[]", "{}"}, encode(value)) {
			delete(o, key)
		}
	}
}
