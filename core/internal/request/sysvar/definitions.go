package sysvar

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/function"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// The variables that change how statements run.
const (
	Autocommit           = "autocommit"
	CollationConnection  = "collation_connection"
	DropAllOwners        = "kalam_drop_all_owners"
	Label                = "kalam_label"
	ForeignKeyChecks     = "foreign_key_checks"
	RowLockWait          = "innodb_lock_wait_timeout"
	TableLockWait        = "lock_wait_timeout"
	MaxExecutionTime     = "max_execution_time"
	MaxJoinSize          = "max_join_size"
	BigSelects           = "sql_big_selects"
	SafeUpdates          = "sql_safe_updates"
	SQLMode              = "sql_mode"
	SelectLimit          = "sql_select_limit"
	TimeZone             = "time_zone"
	TransactionIsolation = "transaction_isolation"
	TransactionReadOnly  = "transaction_read_only"

	characterSetConnection = "character_set_connection"
)

// The isolation levels.
const (
	ReadUncommitted = "READ-UNCOMMITTED"
	ReadCommitted   = "READ-COMMITTED"
	RepeatableRead  = "REPEATABLE-READ"
	Serializable    = "SERIALIZABLE"
)

const (
	utf8mb4          = "utf8mb4"
	defaultCollation = "utf8mb4_0900_ai_ci"
	year             = 365 * 24 * 60 * 60 // seconds

	defaultSQLMode = "ANSI_QUOTES," + exactSQLMode
	exactSQLMode   = "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES,NO_ZERO_IN_DATE," +
		"NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO,NO_ENGINE_SUBSTITUTION"
)

var definitions = map[string]definition{
	Autocommit:           flag(true),
	DropAllOwners:        flag(false),
	Label:                {initial: value.NullValue, check: checkLabel},
	ForeignKeyChecks:     flag(true),
	RowLockWait:          number(50, 1, year),
	TableLockWait:        number(year, 1, year),
	MaxExecutionTime:     number(0, 0, math.MaxUint32),
	MaxJoinSize:          number(math.MaxInt64, 1, math.MaxInt64),
	BigSelects:           flag(true),
	SafeUpdates:          flag(false),
	SQLMode:              {initial: value.NewText(defaultSQLMode), check: checkSQLMode},
	TimeZone:             {initial: value.NewText("SYSTEM"), check: checkTimeZone},
	TransactionIsolation: oneOf(RepeatableRead, ReadUncommitted, ReadCommitted, Serializable),
	TransactionReadOnly:  flag(false),
	SelectLimit: {
		initial: value.NewUint(value.Uint64, math.MaxUint64), check: checkRange(0, math.MaxUint64),
	},

	// All text is UTF-8, so these accept only character sets that need no conversion.
	"character_set_client":  {initial: value.NewText(utf8mb4), check: checkCharset},
	"character_set_results": {initial: value.NewText(utf8mb4), check: checkResultCharset},
	characterSetConnection:  {initial: value.NewText(utf8mb4), check: checkCharset},
	CollationConnection:     {initial: value.NewText(defaultCollation), check: checkCollation},

	// Clients set these to tune MySQL, and results don't depend on them here.
	"big_tables":                      flag(false),
	"cte_max_recursion_depth":         number(1000, 0, math.MaxUint32),
	"default_storage_engine":          oneOf("InnoDB"),
	"group_concat_max_len":            number(16<<20, 4, math.MaxInt64),
	"information_schema_stats_expiry": number(0, 0, year),
	"innodb_stats_auto_recalc":        flag(true),
	"innodb_strict_mode":              flag(true),
	"interactive_timeout":             number(28800, 1, year),
	"long_query_time":                 number(10, 0, year),
	"net_read_timeout":                number(30, 1, year),
	"net_write_timeout":               number(60, 1, year),
	"sort_buffer_size":                number(256<<10, 0, math.MaxInt64),
	"sql_log_bin":                     flag(true),
	"sql_notes":                       flag(true),
	"sql_quote_show_create":           flag(true),
	"sql_warnings":                    flag(false),
	"terminology_use_previous":        oneOf("NONE"),
	"unique_checks":                   flag(true),
	"wait_timeout":                    number(28800, 1, year),

	// Only the default of these is implemented.
	"auto_increment_increment":                         only(number(1, 1, math.MaxUint16)),
	"auto_increment_offset":                            only(number(1, 1, math.MaxUint16)),
	"completion_type":                                  oneOf("NO_CHAIN"),
	"default_week_format":                              only(number(0, 0, 7)),
	"div_precision_increment":                          only(number(4, 0, 30)),
	"explicit_defaults_for_timestamp":                  only(flag(true)),
	"lc_messages":                                      oneOf("en_US"),
	"lc_time_names":                                    oneOf("en_US"),
	"show_gipk_in_create_table_and_information_schema": only(flag(false)),
	"sql_auto_is_null":                                 only(flag(false)),
	"sql_generate_invisible_primary_key":               only(flag(false)),
	"sql_require_primary_key":                          only(flag(false)),

	"character_set_database":   fixedText(utf8mb4),
	"character_set_filesystem": fixedText("binary"),
	"character_set_server":     fixedText(utf8mb4),
	"character_set_system":     fixedText("utf8mb3"),
	"collation_database":       fixedText(defaultCollation),
	"collation_server":         fixedText(defaultCollation),
	"gtid_executed":            fixedText(""),
	"gtid_mode":                fixedText("OFF"),
	"hostname":                 fixedText("localhost"),
	"init_connect":             fixedText(""),
	"innodb_read_only":         fixedOff,
	"license":                  fixedText("Apache-2.0"),
	"local_infile":             fixedOff,
	"log_bin":                  fixedOff,
	"lower_case_file_system":   fixedOff,
	"lower_case_table_names":   fixedNumber(1),
	"max_allowed_packet":       fixedNumber(16 << 20),
	"net_buffer_length":        fixedNumber(16 << 10),
	"performance_schema":       fixedOff,
	"port":                     fixedNumber(3306),
	"protocol_version":         fixedNumber(10),
	"read_only":                fixedOff,
	"server_id":                fixedNumber(1),
	"socket":                   fixedText(""),
	"super_read_only":          fixedOff,
	"system_time_zone":         fixedText("UTC"),
	"version":                  fixedText(result.MySQLVersion),
	"version_comment":          fixedText("KalamDB"),
}

var fixedOff = definition{initial: value.NewBigInt(0), boolean: true}

func fixedText(s string) definition  { return definition{initial: value.NewText(s)} }
func fixedNumber(n int64) definition { return definition{initial: value.NewBigInt(n)} }

func flag(on bool) definition {
	def := definition{initial: value.NewBigInt(0), boolean: true, check: checkBool}
	if on {
		def.initial = value.NewBigInt(1)
	}
	return def
}

func checkBool(name string, v value.Value) (value.Value, error) {
	switch strings.ToUpper(v.Text()) {
	case "1", "ON", "TRUE":
		return value.NewBigInt(1), nil
	case "0", "OFF", "FALSE":
		return value.NewBigInt(0), nil
	}
	return v, wrongValue(name, v, "use ON or OFF")
}

func number(initial int64, least, most uint64) definition {
	return definition{initial: value.NewBigInt(initial), check: checkRange(least, most)}
}

// checkRange moves a number into a range, as MySQL does.
func checkRange(least, most uint64) func(string, value.Value) (value.Value, error) {
	return func(name string, v value.Value) (value.Value, error) {
		n, err := strconv.ParseUint(v.Text(), 10, 64)
		if err != nil {
			return v, wrongValue(name, v, "use an integer that is not negative")
		}
		if n = max(least, min(n, most)); n > math.MaxInt64 {
			return value.NewUint(value.Uint64, n), nil
		}
		return value.NewBigInt(int64(n)), nil
	}
}

// oneOf defines a variable that takes the given words. The first is its default.
func oneOf(words ...string) definition {
	check := func(name string, v value.Value) (value.Value, error) {
		for _, word := range words {
			if strings.EqualFold(word, v.Text()) {
				return value.NewText(word), nil
			}
		}
		return v, wrongValue(name, v, "use "+strings.Join(words, " or "))
	}
	return definition{initial: value.NewText(words[0]), check: check}
}

// only restricts a variable to its default.
func only(def definition) definition {
	check := def.check
	def.check = func(name string, v value.Value) (value.Value, error) {
		canonical, err := check(name, v)
		if err == nil && canonical != def.initial {
			err = wrongValue(name, v, "only "+def.initial.Text()+" is supported")
		}
		return canonical, err
	}
	return def
}

var defaultCollations = map[string]string{
	utf8mb4: defaultCollation, "utf8mb3": "utf8mb3_general_ci", "ascii": "ascii_general_ci",
	"binary": "binary",
}

func checkCharset(name string, v value.Value) (value.Value, error) {
	charset := strings.ToLower(v.Text())
	if charset == "utf8" {
		charset = "utf8mb3"
	}
	if defaultCollations[charset] == "" {
		return v, wrongValue(name, v, "use utf8mb4")
	}
	return value.NewText(strings.Clone(charset)), nil
}

// checkResultCharset also accepts NULL, which asks for no conversion.
func checkResultCharset(name string, v value.Value) (value.Value, error) {
	if v.IsNull() {
		return v, nil
	}
	return checkCharset(name, v)
}

func checkCollation(name string, v value.Value) (value.Value, error) {
	collation := strings.Replace(strings.ToLower(v.Text()), "utf8_", "utf8mb3_", 1)
	charset, _, _ := strings.Cut(collation, "_")
	if defaultCollations[charset] == "" || len(collation) > maxExcerpt {
		return v, wrongValue(name, v, "use a collation of utf8mb4")
	}
	return value.NewText(strings.Clone(collation)), nil
}

// sqlModes lists the accepted modes in MySQL's order. Statements are always strict, so the modes
// that only make them stricter change nothing.
var sqlModes = []string{
	"PIPES_AS_CONCAT", "ANSI_QUOTES", "IGNORE_SPACE", "ONLY_FULL_GROUP_BY", "NO_DIR_IN_CREATE",
	"NO_AUTO_VALUE_ON_ZERO", "NO_BACKSLASH_ESCAPES", "STRICT_TRANS_TABLES", "STRICT_ALL_TABLES",
	"NO_ZERO_IN_DATE", "NO_ZERO_DATE", "ERROR_FOR_DIVISION_BY_ZERO", "TRADITIONAL",
	"NO_ENGINE_SUBSTITUTION",
}

var traditionalModes = []string{
	"STRICT_TRANS_TABLES", "STRICT_ALL_TABLES", "NO_ZERO_IN_DATE", "NO_ZERO_DATE",
	"ERROR_FOR_DIVISION_BY_ZERO", "NO_ENGINE_SUBSTITUTION",
}

func checkSQLMode(name string, v value.Value) (value.Value, error) {
	given := strings.FieldsFunc(strings.ToUpper(v.Text()), func(r rune) bool {
		return r == ',' || r == ' '
	})
	for _, mode := range given {
		if !slices.Contains(sqlModes, mode) {
			return v, wrongValue(name, value.NewText(mode),
				"the supported modes are "+strings.Join(sqlModes, ", "))
		}
	}
	if slices.Contains(given, "TRADITIONAL") {
		given = append(given, traditionalModes...)
	}
	modes := slices.DeleteFunc(slices.Clone(sqlModes), func(mode string) bool {
		return !slices.Contains(given, mode)
	})
	return value.NewText(strings.Join(modes, ",")), nil
}

// HasMode reports whether the session's sql_mode contains a mode.
func (vs *Values) HasMode(mode string) bool {
	return slices.Contains(strings.Split(vs.Known(SQLMode).Str(), ","), mode)
}

func checkTimeZone(name string, v value.Value) (value.Value, error) {
	zone := strings.Clone(v.Text())
	if len(zone) == len("+1:00") && strings.ContainsAny(zone[:1], "+-") {
		zone = zone[:1] + "0" + zone[1:]
	}
	if _, ok := function.Zone(zone); !ok {
		return v, wrongValue(name, v, "use an offset such as '+02:00' or a name such as 'Europe/Paris'").
			WithMySQL(fault.MySQLUnknownTimeZone)
	}
	return value.NewText(zone), nil
}

// Zone returns the location that a valid time_zone names, or nil if that is UTC.
func Zone(name string) *time.Location {
	if zone, ok := function.Zone(name); ok && zone != time.UTC {
		return zone
	}
	return nil
}

// checkLabel accepts the label of later changes, and NULL or an empty text for none.
func checkLabel(_ string, v value.Value) (value.Value, error) {
	if v.IsNull() || v.Text() == "" {
		return value.NullValue, nil
	}
	return value.NewText(strings.Clone(v.Text())), labels.Check(v.Text())
}
