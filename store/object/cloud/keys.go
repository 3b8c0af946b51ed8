package cloud

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// azureEscaped are the characters that gocloud.dev escapes in Azure's keys but not in S3's.
const azureEscaped = `"#%?`

var escapeSequence = regexp.MustCompile(`^__0x([^_]*)__`)

// serviceKey returns the key under which gocloud.dev reads, lists and deletes a path that has
// passed object.CheckPath. The library does not export its escaping, and uploads in parts and
// Azure's signed URLs bypass it. also lists further characters to escape.
func serviceKey(path, also string) string {
	var key strings.Builder
	for i, r := range path {
		if strings.ContainsRune(also, r) || r == '/' && strings.HasSuffix(path[:i], "..") ||
			r == '_' && startsWithEscape(path[i:]) {
			fmt.Fprintf(&key, "__%#x__", r)
		} else {
			key.WriteRune(r)
		}
	}
	return key.String()
}

func startsWithEscape(s string) bool {
	match := escapeSequence.FindStringSubmatch(s)
	if match == nil {
		return false
	}
	_, err := strconv.ParseInt(match[1], 16, 32)
	return err == nil
}
