package function

import (
	"math"
	"net/netip"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

var numbers = []Function{
	{Name: "round", Least: 1, Most: 2, Kind: asNumber, Call: round(apd.RoundHalfUp)},
	{Name: "truncate", Least: 2, Most: 2, Kind: asNumber, Call: round(apd.RoundDown)},
	{Name: "sign", Least: 1, Most: 1, Kind: always(value.Int32), Call: sign},
	{Name: "abs", Least: 1, Most: 1, Kind: asAbsolute, Call: abs},
	{Name: "ceil", Least: 1, Most: 1, Kind: asWhole, Call: whole(apd.RoundCeiling)},
	{Name: "ceiling", Least: 1, Most: 1, Kind: asWhole, Call: whole(apd.RoundCeiling)},
	{Name: "floor", Least: 1, Most: 1, Kind: asWhole, Call: whole(apd.RoundFloor)},
	{Name: "format", Least: 2, Most: 2, Kind: always(value.Text), Call: format},
	{Name: "inet_ntoa", Least: 1, Most: 1, Kind: always(value.Text), Call: inetNtoa},
}

func sign(a []value.Value) (value.Value, error) {
	return value.NewInt(value.Int32, int64(Number(a[0]).Sign())), nil
}

const (
	maxScale  = 30  // digits behind the point that MySQL gives
	maxDigits = 400 // of a decimal here: more than a float has
)

// Number reads v as a decimal: texts by the number they begin with, 0 for none; dates
// and times as YYYYMMDDHHMMSS.
func Number(v value.Value) *apd.Decimal {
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
	d, _, err := apd.NewFromString(numberIn(text))
	if err != nil {
		return new(apd.Decimal)
	}
	return d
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

// scaled returns d with so many digits behind the point, and before it for a negative
// scale. ok is false for a number that has too many.
func scaled(d *apd.Decimal, scale int64, by apd.Rounder) (*apd.Decimal, bool) {
	if d.NumDigits()+int64(d.Exponent) > maxDigits {
		return d, false
	}
	if scale < -maxDigits {
		return new(apd.Decimal), true
	}
	c := apd.Context{Precision: 2 * maxDigits, MaxExponent: apd.MaxExponent,
		MinExponent: apd.MinExponent, Rounding: by}
	out := new(apd.Decimal)
	for _, exponent := range []int64{-scale, min(-scale, 0)} {
		if _, err := c.Quantize(out, d, int32(exponent)); err != nil || out.Form != apd.Finite {
			return d, false
		}
		d = out
	}
	if out.IsZero() {
		out.Negative = false
	}
	return out, true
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
func wholeOf(d *apd.Decimal) int64 {
	if r, ok := scaled(d, 0, apd.RoundHalfUp); ok {
		if n, err := r.Int64(); err == nil {
			return n
		}
	}
	if d.Negative {
		return math.MinInt64
	}
	return math.MaxInt64
}

// asNumber is the Kind of functions that return a number of the same sort.
func asNumber(args []value.Kind) value.Kind {
	switch k := args[0]; {
	case k == value.Uint64, k == value.Decimal:
		return k
	case signed(k), unsigned(k), k == value.Bool:
		return value.Int64
	}
	return value.Float64
}

func round(by apd.Rounder) func([]value.Value) (value.Value, error) {
	return func(a []value.Value) (value.Value, error) {
		scale := int64(0)
		if len(a) == 2 {
			scale = min(Integer(a[1]), maxScale)
		}
		kind := asNumber([]value.Kind{a[0].Kind()})
		if by == apd.RoundHalfUp && a[0].Kind().Form() == value.FormFloat {
			return value.CheckedFloat(kind, RoundFloat(a[0].Float(), scale))
		}
		d := Number(a[0])
		if kind == value.Float64 && scale > 0 && -int64(d.Exponent) <= scale {
			return value.CheckedFloat(kind, floatOf(a[0], d))
		}
		if kind != value.Float64 && kind != value.Decimal {
			scale = min(scale, 0)
		}
		r, ok := scaled(d, scale, by)
		if !ok {
			return value.CheckedFloat(kind, floatOf(a[0], d))
		}
		return value.Parse(kind, r.Text('f'))
	}
}

// asAbsolute is asNumber, but an INT and what is smaller stay one, which JSON has as a number.
func asAbsolute(args []value.Kind) value.Kind {
	if k := args[0]; k == value.Bool || signed(k) && k < value.Int64 {
		return value.Int32
	} else if unsigned(k) {
		return k
	}
	return asNumber(args)
}

func abs(a []value.Value) (value.Value, error) {
	k := asAbsolute([]value.Kind{a[0].Kind()})
	if k == value.Float64 {
		return value.CheckedFloat(k, math.Abs(floatOf(a[0], Number(a[0]))))
	}
	return value.Parse(k, new(apd.Decimal).Abs(Number(a[0])).Text('f'))
}

// asWhole is the Kind of functions that return a whole number, which is a DOUBLE for what
// was no number.
func asWhole(args []value.Kind) value.Kind {
	if args[0] == value.Decimal || args[0] == value.Float32 || args[0] == value.Float64 {
		return value.Int64
	}
	return asNumber(args)
}

func whole(by apd.Rounder) func([]value.Value) (value.Value, error) {
	return func(a []value.Value) (value.Value, error) {
		k, d := asWhole([]value.Kind{a[0].Kind()}), Number(a[0])
		r, ok := scaled(d, 0, by)
		if !ok || k == value.Float64 {
			return value.CheckedFloat(value.Float64, floatOf(a[0], r))
		}
		return value.Parse(k, r.Text('f'))
	}
}

func floatOf(v value.Value, d *apd.Decimal) float64 {
	if k := v.Kind(); k == value.Float32 || k == value.Float64 {
		return v.Float()
	}
	f, err := d.Float64()
	if err != nil { // it has more digits than a float may
		return math.Inf(1)
	}
	return f
}

// format writes a number with commas between the thousands.
func format(a []value.Value) (value.Value, error) {
	r, ok := scaled(Number(a[0]), max(min(Integer(a[1]), maxScale), 0), apd.RoundHalfUp)
	if !ok {
		return value.NewText(Text(a[0])), nil
	}
	whole, fraction, has := strings.Cut(r.Text('f'), ".")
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
