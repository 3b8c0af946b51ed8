package timetext

// ZeroDateAdvice is the end of an error message about a zero date.
const ZeroDateAdvice = "zero dates are not supported, so use NULL for a missing date"

// IsZeroDate reports whether s starts with a date as YYYY-MM-DD whose month or day is zero, which
// old MySQL schemas use for a missing date.
func IsZeroDate(s string) bool {
	return len(s) >= len("0000-00-00") && s[4] == '-' && s[7] == '-' &&
		(s[5:7] == "00" || s[8:10] == "00")
}
