package builtin

import (
	"math"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

func TestTextFunctions(t *testing.T) {
	expectScalar(t, "Text AÉ", "upper", "aé")
	expectScalar(t, "Text 7", "upper", 7)
	expectScalar(t, "Bytes aB", "lower", []byte("aB"))
	expectScalar(t, "Int 3", "length", "aé")
	expectScalar(t, "Int 2", "char_length", "aé")
	expectScalar(t, "Int 195", "ascii", "é")
	expectScalar(t, "BigInt 50089", "ord", "é")
	expectScalar(t, "Text a1100:00:30", "concat", "a", 1, true, typed(value.Time, "00:00:30"))
	expectScalar(t, "NULL", "concat", "a", nil)
	expectScalar(t, "Text ,b", "concat_ws", ",", "", nil, "b")
	expectScalar(t, "Text xxbA", "replace", "abA", "a", "xx")
	expectScalar(t, "Text b", "elt", 2, nil, "b")
	expectScalar(t, "Text a,d", "make_set", 13, "a", "b", nil, "d")
	expectScalar(t, "Text y,n,y,n", "export_set", 5, "y", "n", ",", 4)
	expectScalar(t, "Text Q36324", "soundex", "Quadratically")
	expectScalar(t, `Text {"a": 1`, "left", typed(value.JSON, `{"a":1}`), 7)
	expectScalar(t, "Text utf8mb4_0900_ai_ci", "collation", ignoringCase("a"))
	expectScalar(t, "Text 1.234,50", "format", typed(value.Decimal, "1234.5"), 2, "de_DE")
}

func TestSearchFunctions(t *testing.T) {
	expectScalar(t, "Int 2", "locate", "B", "éb")
	expectScalar(t, "Int 2", "locate", "E", ignoringCase("ßé"))
	expectScalar(t, "Int 4", "locate", "b", "ébéb", 3)
	expectScalar(t, "Int 3", "locate", "", "éb", 3)
	expectScalar(t, "BigInt 3", "instr", []byte("éb"), "b")
	expectScalar(t, "BigInt 2", "find_in_set", ignoringCase("A"), "b,a")
	expectScalar(t, "BigInt 0", "find_in_set", "", "")
	expectScalar(t, "BigInt 3", "field", "a", "b", nil, "A")
	expectScalar(t, "BigInt 1", "field", ignoringCase("a"), "A", "a")
	expectScalar(t, "BigInt 2", "field", 2, "1", "2.0")
	expectScalar(t, "TinyInt 1", "strcmp", "a", "B")
	expectScalar(t, "TinyInt -1", "strcmp", ignoringCase("a"), "B")
}

func TestMatchOperators(t *testing.T) {
	expectScalar(t, "Boolean false", "like", "Größe", "g%")
	expectScalar(t, "Boolean true", "like", ignoringCase("Größe"), "gro_e")
	expectScalar(t, "Boolean true", "ilike", "GRÖSSE", "grö%")
	expectScalar(t, "Boolean true", "like", []byte("é"), "__")
	expectScalar(t, "Boolean true", "like", "5%", "5!%", "!")
	expectScalar(t, "Boolean true", "like", `a\b`, `a\_`, "")
	expectScalar(t, "Boolean true", "like", "5%", `5\%`, nil)
	expectScalar(t, "Boolean true", "ilike", "5%", "5X%", "X")
	expectScalar(t, "INVALID_SQL", "like", "a", "a", "ab")
	expectScalar(t, "INVALID_SQL", "like", "a", "a", fromColumn{"!"})
	expectScalar(t, "Boolean true", "regexp", "Größe", `^\w+$`)
	expectScalar(t, "Boolean true", "regexp", ignoringCase("A"), "a")
	expectScalar(t, "Boolean false", "regexp_like", ignoringCase("A"), "a", "c")
	expectScalar(t, "INVALID_SQL", "regexp", "a", "a(?=b)")
	expectScalar(t, "Int 4", "regexp_instr", ignoringCase("éAéA"), "a", 3)
	expectScalar(t, "Text 22", "regexp_substr", "1 22 333", `\d+`, 1, 2)
	expectScalar(t, "Text b=a $", "regexp_replace", "a=b", `(\w)=(\w)`, `$2=$1 \$`)
	expectScalar(t, "Text aaxa", "regexp_replace", "aaaa", "a", "x", 2, 2)
	expectScalar(t, "Text xx", "regexp_replace", ignoringCase("aA"), "a", "x")
	expectScalar(t, "INVALID_SQL", "regexp_replace", "a", "a", "$1")
}

func TestNumberFunctions(t *testing.T) {
	price := typed(value.Decimal, "-3.25")
	expectScalar(t, "Double 2", "round", 2.5)
	expectScalar(t, "Double 1200", "round", 1250.0, -2)
	expectScalar(t, "Decimal -3.3", "round", price, 1)
	expectScalar(t, "Decimal -3.2500", "round", price, 4)
	expectScalar(t, "Decimal -3.30", "round", price, fromColumn{1})
	expectScalar(t, "BigInt 130", "round", 125, -1)
	expectScalar(t, "VALUE_OUT_OF_RANGE", "round", math.MaxInt64, -1)
	expectScalar(t, "Double 1.13", "truncate", 1.13, 2)
	expectScalar(t, "BigInt -4", "floor", price)
	expectScalar(t, "BigInt 2", "ceil", 1.1)
	expectScalar(t, "Double 2", "ceil", "1.1")
	expectScalar(t, "Int 5", "abs", -5)
	expectScalar(t, "Decimal 3.25", "abs", price)
	expectScalar(t, "VALUE_OUT_OF_RANGE", "abs", math.MinInt64)
	expectScalar(t, "Int -1", "sign", price)
	expectScalar(t, "Decimal 1.00", "greatest", price, 1)
	expectScalar(t, "BigInt -1", "least", uint64(math.MaxUint64), -1)
	expectScalar(t, "UnsignedBigInt 18446744073709551615", "greatest", uint64(math.MaxUint64), -1)
	expectScalar(t, "Text B", "greatest", ignoringCase("a"), "B")
	expectScalar(t, "Date 2026-01-02", "least", typed(value.Date, "2026-03-04"), "2026-1-2")
	expectScalar(t, "Double 3", "log10", 1000)
	expectScalar(t, "Double 3", "log", 2, 8)
	expectScalar(t, "NULL", "ln", 0)
	expectScalar(t, "NULL", "sqrt", -1)
	expectScalar(t, "Double 180", "degrees", math.Pi)
	expectScalar(t, "VALUE_OUT_OF_RANGE", "pow", 10, 400)
}

func TestEncodingFunctions(t *testing.T) {
	const id = "6ccd780c-baba-1026-9564-5b8c656024db"
	const swapped = "\x10\x26\xba\xba\x6c\xcd\x78\x0c\x95\x64\x5b\x8c\x65\x60\x24\xdb"
	expectScalar(t, "Text 900150983cd24fb0d6963f7d28e17f72", "md5", "abc")
	expectScalar(t, "Text a9993e364706816aba3e25717850c26c9cd0d89d", "sha1", "abc")
	expectScalar(t, "Text 23097d223405d8228642a477bda255b32aadbce4bda0b3f7e36c9da7", "sha2", "abc", 224)
	expectScalar(t, "UnsignedInt 3259397556", "crc32", "MySQL")
	expectScalar(t, "Text FFFFFFFFFFFFFFFF", "hex", -1)
	expectScalar(t, "Text C3A9", "hex", "é")
	expectScalar(t, "Bytes \x01a", "unhex", "161")
	expectScalar(t, "Text "+strings.Repeat("YWFh", 19)+"\nYQ==", "to_base64", strings.Repeat("a", 58))
	expectScalar(t, "Text 1100", "bin", 12)
	expectScalar(t, "Text -H", "conv", -17, 10, -18)
	expectScalar(t, "Text 172", "conv", "6E!", 18, 8)
	expectScalar(t, "Int 64", "bit_count", -1)
	expectScalar(t, "Bytes A\x01\x00\x00", "char", 65, nil, 256, 0)
	expectScalar(t, "Bytes "+swapped, "uuid_to_bin", id, 1)
	expectScalar(t, "Text "+id, "bin_to_uuid", []byte(swapped), 1)
	expectScalar(t, "Boolean true", "is_uuid", "{"+id+"}")
	expectScalar(t, "UnsignedInt 2130706433", "inet_aton", "127.1")
	expectScalar(t, "NULL", "inet_aton", "1.2.3.4.5")
	expectScalar(t, "Bytes \x0a\x00\x05\x09", "inet6_aton", "10.0.5.9")
	expectScalar(t, "Text ::10.0.5.9", "inet6_ntoa", append(make([]byte, 12), 10, 0, 5, 9))
	expectScalar(t, "Boolean false", "is_ipv6", "10.0.5.9")
}

func TestDateFunctions(t *testing.T) {
	day, at := typed(value.Date, "2026-03-04"), typed(value.DateTime, "1969-12-31 23:06:07.5")
	expectScalar(t, "Int 2025", "year", "2026-01-01 01:00:00+02:00")
	expectScalar(t, "Int 2026", "year", "2026/03/04")
	expectScalar(t, "NULL", "month", "x")
	expectScalar(t, "Int 4", "dayofweek", day)
	expectScalar(t, "Int 2", "weekday", day)
	expectScalar(t, "Int 198652", "yearweek", "1987-01-01")
	expectScalar(t, "Int 23", "hour", at)
	expectScalar(t, "Int 100", "hour", "-100:00:00")
	expectScalar(t, "Date 1969-12-31", "date", at)
	expectScalar(t, "Date 1968-02-29", "last_day", "1968-02-05")
	expectScalar(t, "BigInt 740044", "to_days", day)
	expectScalar(t, "Date 2026-03-04", "from_days", 740044)
	expectScalar(t, "BigInt -1", "datediff", at, "1970-01-01")
	expectScalar(t, "Time -00:53:52.500000", "timediff", at, "1970-01-01 00:00:00")
	expectScalar(t, "NULL", "timediff", at, "10:00:00")
	expectScalar(t, "Text Wed 31st Dec 1969 69 365 11:06:07 PM 23:06:07.500000 1970-01 % q", "date_format", at,
		"%a %D %b %Y %y %j %r %T.%f %x-%v %% %q")
	expectScalar(t, "Text 100 100 04 4 0000", "time_format", "100:00:00", "%H %k %h %l %Y")
	expectScalar(t, "Text %d.%m.%Y", "get_format", keyword("DATE"), "eur")
	expectScalar(t, "Date 2026-03-04", "str_to_date", "4.3.2026", "%e.%c.%Y")
	expectScalar(t, "DateTime 2026-03-04T00:00:00Z", "str_to_date", "4.3.2026", fromColumn{"%e.%c.%Y"})
	expectScalar(t, "BigInt 2306", "extract", keyword("HOUR_MINUTE"), at)
	expectScalar(t, "DateTime 1970-01-01T00:00:01.500000Z", "from_unixtime", 1.5)
	expectScalar(t, "Text 1970", "from_unixtime", 1, "%Y")
	expectScalar(t, "BigInt 1782901800", "unix_timestamp", "2026-07-01 12:30:00+02:00")
	expectScalar(t, "Decimal 1.5", "unix_timestamp", "1970-01-01 00:00:01.5")
	expectScalar(t, "DateTime 2026-07-01T08:00:00Z", "convert_tz", "2026-07-01 12:00:00", "UTC", "America/New_York")
	expectScalar(t, "NULL", "convert_tz", "2026-07-01 12:00:00", "UTC", "Nowhere")
}

func TestIntervals(t *testing.T) {
	day, clock := typed(value.Date, "2024-01-31"), typed(value.Time, "23:00:00")
	expectScalar(t, "Date 2024-02-29", "+ interval", day, 1, keyword("MONTH"))
	expectScalar(t, "Date 1964-04-30", "- interval", day, 239, keyword("QUARTER"))
	expectScalar(t, "Date 2025-02-28", "+ interval", day, "1-1", keyword("YEAR_MONTH"))
	expectScalar(t, "DateTime 2024-01-31T01:30:00Z", "+ interval", day, "1:30", keyword("HOUR_MINUTE"))
	expectScalar(t, "DateTime 2024-01-30T23:59:58.500000Z", "date_sub", day, 1.5, keyword("SECOND"))
	expectScalar(t, "Date 2025-12-31", "- interval", "2026-01-01", 1, keyword("DAY"))
	expectScalar(t, "Text 2026-01-08", "date_add", "2026-01-01", 1, keyword("WEEK"))
	expectScalar(t, "Text 2026-01-01 01:00:00", "timestampadd", keyword("HOUR"), 1, "2026-01-01")
	expectScalar(t, "Date 2024-02-01", "adddate", day, 1)
	expectScalar(t, "INVALID_SQL", "date_add", day, 1)
	expectScalar(t, "Time 25:00:00.000000", "+ interval", clock, 2, keyword("HOUR"))
	expectScalar(t, "NULL", "+ interval", clock, 816, keyword("HOUR"))
	expectScalar(t, "NULL", "+ interval", day, 8000, keyword("YEAR"))
	expectScalar(t, "NULL", "+ interval", day, "213503982 8", keyword("DAY_HOUR")) // 2^64 microseconds, nearly
	expectScalar(t, "BigInt 0", "timestampdiff", keyword("MONTH"), day, "2024-02-29")
	expectScalar(t, "BigInt -1", "timestampdiff", keyword("YEAR"), day, "2023-01-31")
	expectScalar(t, "BigInt 90", "timestampdiff", keyword("MINUTE"), day, "2024-01-31 01:30:59")
}

func TestSessionFunctions(t *testing.T) {
	expectScalar(t, "DateTime 2026-03-04T05:06:07Z", "now")
	expectScalar(t, "DateTime 2026-03-04T05:06:07.891000Z", "now", 3)
	expectScalar(t, "INVALID_SQL", "now", 7)
	expectScalar(t, "Date 2026-03-04", "curdate")
	expectScalar(t, "Time 05:06:07.800000", "utc_time", 1)
	expectScalar(t, "BigInt 1772600767", "unix_timestamp")
	expectScalar(t, "Text ann", "current_user")
	expectScalar(t, "NULL", "current_namespace")
	expectScalar(t, "BigInt 0", "last_insert_id")
	expectScalar(t, "VALUE_OUT_OF_RANGE", "random_bytes", 2000)
	for _, name := range []string{"uuid", "uuid_v7", "ulid", "snowflake_id", "rand"} {
		c := compileScalar(t, name)
		if first := c.eval(c.frame); first == c.eval(c.frame) || !Lookup(name).Session {
			t.Errorf("%s repeats its value, or is allowed in live queries", name)
		}
	}
	first, second := compileScalar(t, "rand", 3), compileScalar(t, "rand", 3)
	if a, b := first.outcome(), first.outcome(); a == b || a != second.outcome() || b != second.outcome() {
		t.Errorf("RAND(3) is not a repeatable sequence: %s, %s", a, b)
	}
}

func TestVectorFunctions(t *testing.T) {
	v := []float32{3, 4}
	expectScalar(t, "Double 5", "l2_distance", v, "[0, 0]")
	expectScalar(t, "Double 2", "cosine_distance", v, "[-3, -4]")
	expectScalar(t, "NULL", "cosine_distance", v, "[0, 0]")
	expectScalar(t, "VALUE_OUT_OF_RANGE", "l2_distance", v, "[0]")
	expectScalar(t, "Double 25", "distance", v, "[0, 0]", "l2_squared")
	expectScalar(t, "INVALID_SQL", "distance", v, v, "dot")
	expectScalar(t, "Text [3, 4]", "vec_totext", v)
	expectScalar(t, "Embedding [1.5,2]", "to_vector", "[1.5, 2]")
}
