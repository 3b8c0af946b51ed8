package modelapi

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
)

// Many providers and MCP clients keep JSON numbers as doubles, so the id 926698508755402753 arrives
// as 926698508755402800, which may be another row's. A number that no double is printed as, such as
// the first of the two, can't have been through one.

const (
	maxExactInteger = 1<<53 - 1
	maxExactDigits  = 15 // that every double preserves
)

// MayBeRounded reports whether a JSON number could be a double's approximation of a longer integer
// or decimal.
func MayBeRounded(n json.Number) bool {
	f, err := n.Float64()
	digits := significantDigits(string(n))
	if err != nil ||
		math.Abs(f) <= maxExactInteger && (len(digits) <= maxExactDigits || f == math.Trunc(f)) {
		return false
	}
	return digits == significantDigits(strconv.FormatFloat(f, 'e', -1, 64)) ||
		digits == significantDigits(strconv.FormatFloat(f, 'e', len(digits)-1, 64))
}

// IsLongInteger reports whether a JSON number could be an id that doubles can't hold. Fractions and
// quantities such as 6.02e23 are not.
func IsLongInteger(n json.Number) bool {
	const maxDecimal = 1e65
	f, _ := n.Float64() // infinite after an error
	f = math.Abs(f)
	return f > maxExactInteger && (f <= math.MaxUint64 ||
		f < maxDecimal && len(significantDigits(string(n))) >= maxExactDigits)
}

// MayBeRoundedID is MayBeRounded for a number of unknown type, which may be meant as a double.
func MayBeRoundedID(n json.Number) bool { return IsLongInteger(n) && MayBeRounded(n) }

// FindNumber returns the first number in a JSON text that satisfies match, or "".
func FindNumber(text string, match func(json.Number) bool) json.Number {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	for {
		token, err := decoder.Token()
		if n, ok := token.(json.Number); err != nil || ok && match(n) {
			return n
		}
	}
}

// significantDigits returns "1205" for "-0.012050e7".
func significantDigits(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}
