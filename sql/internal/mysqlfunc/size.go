package mysqlfunc

import (
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// product returns count times size, treating a negative count as 0 and avoiding overflow.
func product(count int64, size int) int64 {
	const huge = math.MaxInt64 / 2
	if size > 0 && count > huge/int64(size) {
		return huge
	}
	return max(count, 0) * int64(size)
}

func repeatedSize(a []value.Value) int64 { return product(Integer(a[1]), len(Text(a[0]))) }

func spaceSize(a []value.Value) int64 { return product(Integer(a[0]), 1) }

func insertedSize(a []value.Value) int64 { return int64(len(Text(a[0])) + len(Text(a[3]))) }

func paddedSize(a []value.Value) int64 {
	s, fill := Text(a[0]), Text(a[2])
	missing := max(Integer(a[1]), 0) - length(a[0], s)
	if missing <= 0 || fill == "" {
		return int64(len(s))
	}
	unit := length(a[0], fill)
	return int64(len(s)+offset(a[0], fill, missing%unit)) + product(missing/unit, len(fill))
}

func quotedSize(a []value.Value) int64 {
	s := Text(a[0])
	n := len(s) + len("NULL")
	for _, special := range []string{`\`, "'", "\x00", "\x1a"} {
		n += strings.Count(s, special)
	}
	return int64(n)
}
