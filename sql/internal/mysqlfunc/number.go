package mysqlfunc

import (
	"math"
	"net/netip"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
)

var numbers = []Function{
	{Name: "format", Least: 2, Most: 2, Kind: always(value.Text), Call: format},
	{Name: "inet_ntoa", Least: 1, Most: 1, Kind: always(value.Text), Call: inetNtoa},
}

const (
	maxScale  = 30  // digits behind the point that MySQL gives
	maxDigits = 400 // of a decimal here: more than a float has
)

// Number reads v as a decimal: texts by the number they begin with, 0 for none; dates
// and times as YYYYMMDDHHMMSS.
func Number(v value.Value) decimal.Number {
	text := v.Text()
	switch v.Kind() {
	case value.Bool:
		text = Text(v)
	case value.Enum: // its position
		text = strconv.FormatUint(v.Uint(), 10)
	case value.Float32, value.Float64:
		text = strconv.FormatFloat(v.Float(), 'g', -1, 64)
	case value.JSON:
		text = strings.Trim(v.Str(), `"`)
		if text == "true" {
			text = "1"
		}
	case value.Date, value.DateTime, value.Timestamp, value.Time:
		text = strings.Map(func(r rune) rune {
			if strings.ContainsRune("-:TZ", r) {
				return -1
			}
			return r
		}, text)
		if v.Kind() == value.Time && v.Int() < 0 {
			text = "-" + text
		}
	}
	mantissa, exponent, _ := strings.Cut(strings.ToLower(numberIn(text)), "e")
	shift, _ := strconv.Atoi(exponent) // 0 if there is none
	return decimal.Parse(mantissa).Shift(shift)
}

// numberIn returns the number that a text begins with.
func numberIn(s string) string {
	s = strings.TrimLeft(s, " \t\r\n")
	digits := func(i int) int {
		for i < len(s) && s[i] >= '0' && s[i] <= '9' {
			i++
		}
		return i
	}
	begin := 0
	if s != "" && (s[0] == '-' || s[0] == '+') {
		begin = 1
	}
	end := digits(begin)
	some := end > begin
	if end < len(s) && s[end] == '.' {
		to := digits(end + 1)
		some = some || to > end+1
		end = to
	}
	if !some {
		return "0"
	}
	if end < len(s) && (s[end] == 'e' || s[end] == 'E') {
		from := end + 1
		if from < len(s) && (s[from] == '-' || s[from] == '+') {
			from++
		}
		if to := digits(from); to > from && to-from < 4 {
			end = to
		}
	}
	if end > 2*maxDigits {
		return approximate(s[:end])
	}
	return s[:end]
}

// approximate shortens a number to the precision of a float64, because parsing it exactly would
// take quadratic time.
func approximate(number string) string {
	f, err := strconv.ParseFloat(number, 64)
	if err != nil { // it is well-formed, so it is too large
		f = math.Copysign(math.MaxFloat64, f)
	}
	return strconv.FormatFloat(f, 'f', -1, 64)
}

// Integer converts v to the nearest BIGINT. As in MySQL, a floating-point number that lies halfway
// between two integers is rounded to the even one, and any other number away from zero.
func Integer(v value.Value) int64 {
	switch k := v.Kind(); {
	case signed(k):
		return v.Int()
	case unsigned(k):
		return int64(min(v.Uint(), math.MaxInt64))
	case k.Form() == value.FormFloat:
		return nearestInteger(v.Float())
	}
	return wholeOf(Number(v))
}

func nearestInteger(f float64) int64 {
	switch f = math.RoundToEven(f); {
	case f >= math.MaxInt64:
		return math.MaxInt64
	case f <= math.MinInt64:
		return math.MinInt64
	}
	return int64(f)
}

// RoundFloat is ROUND for a floating-point number: it rounds f to a number of decimal places,
// which may be negative, and rounds halves to even.
func RoundFloat(f float64, places int64) float64 {
	const maxExponent = 308
	switch {
	case places < -maxExponent:
		return 0
	case places < 0:
		unit := math.Pow10(int(-places))
		return math.RoundToEven(f/unit) * unit
	}
	unit := math.Pow10(int(min(places, maxExponent)))
	if math.Abs(f*unit) >= 1<<53 { // f has no digits beyond that place
		return f
	}
	return math.RoundToEven(f*unit) / unit
}

func signed(k value.Kind) bool   { return k >= value.Int8 && k <= value.Int64 }
func unsigned(k value.Kind) bool { return k >= value.Uint8 && k <= value.Uint64 }

// wholeOf rounds a number, and cuts it to the range of BIGINT.
func wholeOf(d decimal.Number) int64 {
	switch n, ok := d.Round(0, decimal.HalfUp).Int(); {
	case ok:
		return n
	case d.Sign() < 0:
		return math.MinInt64
	}
	return math.MaxInt64
}

// format writes a number with commas between the thousands.
func format(a []value.Value) (value.Value, error) {
	d := Number(a[0])
	if !d.Fits(maxDigits) {
		return value.NewText(Text(a[0])), nil
	}
	places := int(max(min(Integer(a[1]), maxScale), 0))
	whole, fraction, has := strings.Cut(d.Round(places, decimal.HalfUp).String(), ".")
	sign := ""
	if strings.HasPrefix(whole, "-") {
		sign, whole = "-", whole[1:]
	}
	var out strings.Builder
	out.WriteString(sign)
	for i, c := range whole {
		if i > 0 && (len(whole)-i)%3 == 0 {
			out.WriteByte(',')
		}
		out.WriteRune(c)
	}
	if has {
		out.WriteString("." + fraction)
	}
	return value.NewText(out.String()), nil
}

// inetNtoa returns NULL for what is no address of IPv4.
func inetNtoa(a []value.Value) (value.Value, error) {
	n := Integer(a[0])
	if n < 0 || n > math.MaxUint32 {
		return value.NullValue, nil
	}
	return value.NewText(netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8),
		byte(n)}).String()), nil
}
