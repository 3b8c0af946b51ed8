package command

import (
	"strconv"
	"strings"
)

// numberedPrefix starts a client's request id of the form "kalam-seq:CLIENT:NUMBER".
const numberedPrefix = "kalam-seq:"

// IsNumbered reports whether a client's request id has the form "kalam-seq:CLIENT:NUMBER".
func IsNumbered(id string) bool {
	rest, ok := strings.CutPrefix(id, numberedPrefix)
	if ok {
		_, _, ok = SplitNumber(rest)
	}
	return ok
}

// SplitNumber splits an id at its last colon. ok is false unless a decimal number follows it.
func SplitNumber(id string) (before string, number uint64, ok bool) {
	at := strings.LastIndexByte(id, ':')
	if at < 0 {
		return "", 0, false
	}
	number, err := strconv.ParseUint(id[at+1:], 10, 64)
	return id[:at], number, err == nil
}
