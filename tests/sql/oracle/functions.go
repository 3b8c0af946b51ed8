package oracle

// The templates in this file are explained at [Generator.apply].

// arguments has meaningful values for the arguments that have a syntax of their own.
var arguments = map[string][]string{
	"cmp":   {"=", "=", "<>", "<", "<=", ">", ">=", "<=>"},
	"not":   {"", "", "NOT "},
	"small": {"0", "1", "2", "3", "5"},
	"like": {"'a%'", "'ab%'", "'%b'", "'_'", "'%'", "'a_'", "'%,%'", "'A%'",
		`'a\\%'`, "'日_'", "'a'"},
	"regexp": {"'^a'", "'b$'", "'[a-c]+'", "'a|é'", "'^.$'", "'[[:digit:]]+'", "'(a)(b)'", "'[^a]'"},
	"path":   {"'$.n'", "'$.s'", "'$.l'", "'$.l[1]'", "'$.o.n'", "'$[0]'", "'$[1]'", "'$.z'", "'$.x'"},
	"paths":  {"'$.*'", "'$[*]'", "'$.l[*]'", "'$**.n'", "'$[last]'", "'$[0 to 1]'", "'$'"},
	"scalar": {"'$.n'", "'$.s'", "'$.o.n'", "'$.o.s'", "'$.l[0]'", "'$.x'"},
	"days":   {"DAY", "WEEK", "MONTH", "QUARTER", "YEAR"},
	"unit":   {"MICROSECOND", "SECOND", "MINUTE", "HOUR", "DAY", "WEEK", "MONTH", "QUARTER", "YEAR"},
	"format": {"'%Y-%m-%d'", "'%H:%i:%s.%f'", "'%a %b %e %y'", "'%W %M %D'", "'%j %U %u'",
		"'%x-%v %X-%V %w'", "'%r %T'", "'%c/%k %l%p %h %I %S %%'"},
	"uuid": {"'6ccd780c-baba-1026-9564-5b8c656024db'", "'01890a5dac96774bbcceb302099a8057'"},
	"ip": {"'10.0.5.9'", "'255.255.255.255'", "'::1'", "'fdfe::5a55:caff:fefa:9089'",
		"'::ffff:1.2.3.4'"},
	"ci": {"utf8mb4_0900_ai_ci", "utf8mb4_0900_ai_ci", "utf8mb4_0900_bin"},
}

// conditionals can return any class.
var conditionals = []string{
	"COALESCE(@same, @same)", "COALESCE(@same, NULL, @same)", "IFNULL(@same, @same)",
	"IF(@cond, @same, @same)", "CASE WHEN @cond THEN @same END",
	"CASE WHEN @cond THEN @same WHEN @cond THEN @same ELSE @same END",
	"CASE @any WHEN @any THEN @same WHEN @any THEN NULL ELSE @same END",
	"GREATEST(@same, @same)", "LEAST(@same, @same, @same)",
}

// functions has the operators and scalar functions, by the class of their result.
var functions = map[class][]string{
	boolean: {
		"@any @cmp @any", "@any @cmp @any", "@any @cmp @any", "@any @cmp @any", "@int @cmp @int",
		"@int @cmp @int", "@int @cmp @int", "@text @cmp @text", "@int @cmp @dec", "@int @cmp @wide",
		"@dec @cmp @dbl", "@wide @cmp @dec", "@date @cmp @datetime",
		"@any IS @not NULL", "@any @not BETWEEN @any AND @any", "@any @not IN (@any, @any, @any)",
		"@int @not IN (@int, NULL)", "COALESCE((@int, @any) @cmp (@int, @any), NULL)",
		"COALESCE((@int, @text) @not IN ((@int, @text), (@int, @text)), NULL)",
		"@bool IS @not @{TRUE|FALSE|UNKNOWN}", "@bool XOR @bool", "@bool", "ISNULL(@any)",
		"@text @not LIKE @like", "@text LIKE CONCAT(@text, '%')", "@text LIKE 'a!%' ESCAPE '!'",
		"@text @not REGEXP @regexp", "!REGEXP_LIKE(@text, @regexp, @{'c'|'i'})",
		"!@text COLLATE @ci @cmp @text", "!@text COLLATE @ci LIKE @like",
		"!@text COLLATE @ci IN (@text, @text)",
		"JSON_CONTAINS(@json, @json)", "JSON_CONTAINS(@json, @{'1'|'2'|'[1, 3]'}, @path)",
		"JSON_CONTAINS_PATH(@json, @{'one'|'all'}, @path, @path)", "JSON_OVERLAPS(@json, @json)",
		"JSON_EXTRACT(@json, '$.n') @cmp @small", "JSON_EXTRACT(@json, '$.s') = @{'a'|'b'}",
		"@small MEMBER OF (@json)", "@json = @json",
	},
	integer: {
		"(@int + @int)", "(@int - @int)", "(@int + @small)", "(@int * @small)", "(- @int)",
		"(@int % @{2|3|-2})", "MOD(@int, @int)", "(@int DIV @{2|3|-2})", "(@bool + 0)", "ABS(@int)",
		"NULLIF(@int, @int)",
		"SIGN(@dec)", "CEIL(@dec)", "CEILING(@dec)", "FLOOR(@dec)", "ROUND(@int, @{0|-1})",
		"CAST(@dec AS SIGNED)", "BIT_COUNT(CAST(@wide AS UNSIGNED))",
		"LENGTH(@text)", "OCTET_LENGTH(@bytes)",
		"CHAR_LENGTH(@text)", "CHARACTER_LENGTH(@text)", "BIT_LENGTH(@text)", "ASCII(@text)",
		"INSTR(@text, @text)", "LOCATE(@{'a'|'b'|','}, LOWER(@text))",
		"LOCATE(@{'a'|'b'}, LOWER(@text), @int)", "COALESCE(FIELD(LOWER(@text), 'b', 'ab', 'a'), 0)",
		"COALESCE(FIELD(@int, @int, @int), 0)", "FIND_IN_SET(@{'a'|'b'|'c'}, @text)",
		"(STRCMP(@text, @text) + 0)",
		"REGEXP_INSTR(@text, @regexp)", "@{DAY|DAYOFMONTH|DAYOFWEEK|DAYOFYEAR|WEEKDAY}(@date)",
		"@{MONTH|QUARTER|WEEKOFYEAR}(@datetime)", "WEEK(@date, @{0|1|2|3|4|5|6|7})",
		"@{HOUR|MINUTE|SECOND}(@datetime)", "@{HOUR|MINUTE|SECOND}(@time)", "DATEDIFF(@date, @datetime)",
		"TIMESTAMPDIFF(@days, @datetime, @datetime)", "JSON_LENGTH(@json)", "JSON_DEPTH(@json)",
		"JSON_LENGTH(@json, @path)", "CAST(JSON_EXTRACT(@json, '$.n') AS SIGNED)",
	},
	wide: {
		"(CAST(@wide AS UNSIGNED) @{&|^} CAST(@wide AS UNSIGNED))", "(@int @{&|^} @int)", "(~ @int)",
		"(CAST(@wide AS UNSIGNED) | @small)", "(CAST(@wide AS UNSIGNED) >> @small)",
		"(@small << @small)", "(~ CAST(@wide AS UNSIGNED))",
		"(@wide DIV @{2|3})", "(@wide % @{2|10})", "CAST(@int AS UNSIGNED)", "(@int + 0)",
		"CRC32(@text)", "ORD(@text)", "TO_DAYS(@date)", "(YEAR(@date) + 0)", "MICROSECOND(@datetime)",
		"YEARWEEK(@date, @{0|1|3})", "TIMESTAMPDIFF(@unit, @datetime, @datetime)",
		"EXTRACT(@{YEAR|MONTH|DAY|HOUR|MINUTE|YEAR_MONTH|HOUR_SECOND} FROM @datetime)",
	},
	decimal: {
		"(@dec + @dec)", "(@dec - @int)", "(@dec * @int)", "(@dec * @{0.5|1.25})", "(- @dec)",
		"(@dec % @{2|0.4})", "ABS(@dec)", "ROUND(@dec, @{0|1|-1})", "ROUND(@dec)",
		"NULLIF(@dec, @dec)",
		"TRUNCATE(@dec, @{0|1})", "ROUND(@dec / @int, 2)", "ROUND(@int / @{2|3|7}, 3)",
		"CAST(@int AS DECIMAL(12,2))", "CAST(@dec AS DECIMAL(14,1))", "CAST(@dbl AS DECIMAL(14,3))",
	},
	// Adding zero turns a negative zero, which MySQL sometimes groups apart, into a positive one.
	double: {
		"(@dbl + @dbl)", "(@dbl - @int)", "(@dbl * @small + 0e0)", "(@dbl / @{2|4})", "ABS(@dbl)",
		"(ROUND(@dbl) + 0e0)", "(TRUNCATE(@dbl, 0) + 0e0)", "CAST(@int AS DOUBLE)",
	},
	text: {
		"CONCAT(@text, @text)", "CONCAT(@text, '-', @int)", "CONCAT_WS(@{','|''}, @text, @text, @int)",
		"@{LOWER|LCASE|UPPER|UCASE}(@text)", "@{LEFT|RIGHT}(@text, @int)", "REVERSE(@text)",
		"@{SUBSTRING|SUBSTR}(@text, @int)", "@{SUBSTRING|MID}(@text, @int, @int)",
		"SUBSTRING(@text FROM @int FOR @small)", "SUBSTRING_INDEX(@text, @{','|'b'}, @int)",
		"@{TRIM|LTRIM|RTRIM}(@text)", "TRIM(@{BOTH|LEADING|TRAILING} @{'a'|'b'|'ab'} FROM @text)",
		"@{LPAD|RPAD}(@text, @small, @{'x'|'éb'})", "REPEAT(@text, @small)", "SPACE(@small)",
		"!REPLACE(@text, @text, @text)", "INSERT(CONCAT(@text, 'xy'), @{1|2|0|99}, @small, @text)",
		"NULLIF(@text, @text)", "COALESCE(ELT(@int, @text, @text), NULL)",
		"CAST(@int AS CHAR)", "CAST(@wide AS CHAR)", "CONCAT(@date)", "CONCAT(@enum)",
		"!CAST(CAST(@dec AS DECIMAL(14,2)) AS CHAR)", "HEX(@text)", "HEX(@bytes)",
		"DATE_FORMAT(@datetime, @format)", "CONCAT(@{DAYNAME|MONTHNAME}(@date))",
		"!REGEXP_SUBSTR(@text, @regexp)", "REGEXP_REPLACE(@text, @regexp, @{'x'|''})",
		"CAST(JSON_UNQUOTE(JSON_EXTRACT(@json, @scalar)) AS CHAR)",
	},
	date: {
		"DATE(@datetime)", "CAST(@datetime AS DATE)", "LAST_DAY(@date)",
		"@{DATE_ADD|DATE_SUB}(@date, INTERVAL @small @days)", "(@date + INTERVAL @int DAY)",
		"@{ADDDATE|SUBDATE}(@date, @int)", "MAKEDATE(@{2023|2024}, @{1|60|366})",
		"FROM_DAYS(@{739000|739310})",
	},
	datetime: {
		"CAST(@date AS DATETIME(6))", "TIMESTAMP(@date)", "TIMESTAMP(@date, @time)",
		"@{DATE_ADD|DATE_SUB}(@datetime, INTERVAL @small @unit)", "(@datetime - INTERVAL @int HOUR)",
		"(@datetime + INTERVAL @{'1:30'|'25:00'} HOUR_MINUTE)", "TIMESTAMPADD(@unit, @small, @datetime)",
		"@{ADDTIME|SUBTIME}(@datetime, @time)", "FROM_UNIXTIME(@{86400|1700000000})",
		"CONVERT_TZ(@datetime, '+00:00', @{'+02:00'|'-05:30'})",
	},
	clock: {"TIME(@datetime)", "CAST(@datetime AS TIME(6))", "MAKETIME(@small, @small, @{0|59})"},
	binary: {"UNHEX(HEX(@text))", "CAST(@text AS BINARY)", "CONCAT(@bytes, @bytes)",
		"LEFT(@bytes, 1)"},
	jsonDoc: {
		"JSON_EXTRACT(@json, @path)", "JSON_EXTRACT(@json, @paths)", "JSON_EXTRACT(@json, @path, @path)",
		"JSON_ARRAY(@int, @text, @json)", "JSON_OBJECT('n', @int, 's', @text)",
		"@{JSON_SET|JSON_INSERT|JSON_REPLACE}(@json, @path, @int)", "JSON_SET(@json, @path, @json)",
		"JSON_REMOVE(@json, @path)", "JSON_ARRAY_APPEND(@json, @path, @text)",
		"JSON_ARRAY_INSERT(@json, @{'$[0]'|'$[5]'|'$.l[1]'}, @int)",
		"@{JSON_MERGE|JSON_MERGE_PRESERVE|JSON_MERGE_PATCH}(@json, @json)",
	},
	output: {
		"(@int / @int)", "(@dec / @dec)", "(@dbl / @dbl)", "(@wide / @small)", "(@dec * @dec)",
		"(@dec + @dbl)", "(@wide + @dec)", "@{CEIL|FLOOR}(@dbl)", "(PI() + 0e0)",
		"@{SIN|COS|TAN|ATAN|ASIN|ACOS|DEGREES|RADIANS|SQRT}(@dbl)", "COT(@{1|2|0.5})", "EXP(@small)",
		"@{LN|LOG|LOG2|LOG10}(@dec)", "LOG(@{2|10}, @dbl)", "ATAN2(@int, @{1|-2})",
		"@{POW|POWER}(@dec, @small)", "@{BIN|OCT|HEX}(@int)", "CONV(@int, 10, @{2|16|36})",
		"CONV(@{'ff'|'10'|'Z'}, 36, 10)", "FORMAT(@dec * 1000, @small)", "CHAR(@{65|97}, @{66|48})",
		"EXPORT_SET(@int, 'y', 'n', @{','|''}, @{1|4})", "MAKE_SET(@int, @text, @text, @text)",
		"QUOTE(@text)", "SOUNDEX(@{'Robert'|'Tymczak'|'ab'|''})",
		"@{MD5|SHA|SHA1}(CONCAT(@text))", "SHA2(CONCAT(@text), @{224|256|384|512})",
		"TO_BASE64(@text)", "FROM_BASE64(TO_BASE64(@bytes))",
		"UNHEX(@{'4142'|'f'|'zz'})", "!@{CHARSET|COLLATION|COERCIBILITY}(@{'a'|'é'})",
		"INET_ATON(@{'10.0.5.9'|'255.255.255.255'|'x'})", "INET_NTOA(@{0|167773449})",
		"INET6_NTOA(INET6_ATON(@ip))", "@{IS_IPV4|IS_IPV6}(@ip)",
		"@{IS_IPV4_COMPAT|IS_IPV4_MAPPED}(INET6_ATON(@ip))", "!IS_UUID(@uuid)", "!IS_UUID(@text)",
		"!UUID_TO_BIN(@uuid, @{0|1})", "!BIN_TO_UUID(UUID_TO_BIN(@uuid), @{0|1})",
		"GET_FORMAT(@{DATE|TIME|DATETIME}, @{'ISO'|'USA'|'EUR'|'JIS'|'INTERNAL'})",
		"STR_TO_DATE(DATE_FORMAT(@date, '%d.%m.%Y'), '%d.%m.%Y')",
		"STR_TO_DATE(@{'2024-02-29 1:02 PM'|'x'}, '%Y-%m-%d %l:%i %p')",
		"PERIOD_ADD(@{202401|199912}, @small)", "PERIOD_DIFF(@{202401|199912}, 202311)",
		"SEC_TO_TIME(@int * 100)", "TIME_TO_SEC(MAKETIME(@small, @small, @small))",
		"TIMEDIFF(@time, @time)", "@{ADDTIME|SUBTIME}(@time, @time)", "UNIX_TIMESTAMP(@datetime)",
		"TIME_FORMAT(@time, @{'%H:%i:%s'|'%h %p %f'})", "FROM_UNIXTIME(@{86400|1700000000}, @format)",
		"@json", "@json", "@json", "@json", "@json", "@json", "@enum", "@time", "@bytes",
		"JSON_TYPE(@json)", "JSON_LENGTH(JSON_KEYS(@json))", "JSON_KEYS(JSON_OBJECT('n', @json))",
		"JSON_VALID(@text)", "JSON_QUOTE(@text)", "JSON_VALUE(@json, @scalar)",
		"!JSON_PRETTY(JSON_ARRAY(@int, JSON_OBJECT('s', @text)))",
		"!JSON_SEARCH(JSON_ARRAY(@text, @text), @{'one'|'all'}, JSON_UNQUOTE(JSON_QUOTE(@like)))",
		// Implicit conversions.
		"(@text + @int)", "(@int = @text)", "CAST(@text AS SIGNED)", "(@date + 0)", "LENGTH(@int)",
		"CAST(@date AS CHAR)",
		"CAST(@text AS DECIMAL(6,1))", "COALESCE(@int, @text)", "IF(@cond, @int, @dec)",
		"COALESCE(@date, @datetime)", "YEAR(@{'2024-02-29'|'2024-02-30'|'x'})",
		// These depend on the time or on chance, so only their properties are compared.
		"(LEAST(NOW(), CURRENT_TIMESTAMP(), LOCALTIME(), LOCALTIMESTAMP(), UTC_TIMESTAMP(), " +
			"SYSDATE()) > DATE '2025-01-01')",
		"(DATEDIFF(@{CURDATE|CURRENT_DATE|UTC_DATE}(), NOW()) = 0)",
		"(HOUR(@{CURTIME|CURRENT_TIME|UTC_TIME}()) = HOUR(NOW()))",
		"FLOOR(RAND())", "LENGTH(UUID())", "!LENGTH(RANDOM_BYTES(@{1|16}))",
	},
}

// aggregates has the aggregate functions, by the class of their result.
var aggregates = map[class][]string{
	integer: {
		"COUNT(*)", "COUNT(*)", "COUNT(@any)", "COUNT(DISTINCT @any)", "COUNT(DISTINCT @int, @text)",
		"!COUNT(DISTINCT @text COLLATE @ci)", "@{MIN|MAX}(@int)", "@{MIN|MAX}(@int)",
		"COUNT(CASE WHEN @cond THEN 1 END)",
	},
	wide: {"@{MIN|MAX}(@wide)", "@{BIT_AND|BIT_OR|BIT_XOR}(@int)"},
	decimal: {"SUM(@int)", "SUM(@dec)", "SUM(DISTINCT @int)", "SUM(@cond)", "@{MIN|MAX}(@dec)",
		"ROUND(AVG(@int), 2)"},
	double:   {"@{SUM|MIN|MAX}(@dbl)"},
	text:     {"@{MIN|MAX}(@text)"},
	boolean:  {"@{MIN|MAX}(@bool)"},
	date:     {"@{MIN|MAX}(@date)"},
	datetime: {"@{MIN|MAX}(@datetime)"},
	clock:    {"@{MIN|MAX}(@time)"},
	binary:   {"@{MIN|MAX}(@bytes)"},
	output: {
		"AVG(@int)", "AVG(@dec)", "AVG(@dbl)", "AVG(DISTINCT @int)", "SUM(@wide)",
		"(SUM(@int) / COUNT(*))", "!(COUNT(@any) + ANY_VALUE(@small))",
		"!@{STD|STDDEV|STDDEV_POP|STDDEV_SAMP|VARIANCE|VAR_POP|VAR_SAMP}(@int)",
		// The order of the elements is undefined.
		"!JSON_LENGTH(JSON_ARRAYAGG(@any))", "!JSON_CONTAINS(JSON_ARRAYAGG(@int), @{'1'|'[1, 2]'})",
		"!JSON_OBJECTAGG(COALESCE(@text, 'k'), 1)",
	},
}

// peerWindows has the window functions whose result doesn't depend on the order of equal rows.
var peerWindows = map[class][]string{
	integer: {"RANK()", "DENSE_RANK()"},
	output:  {"!PERCENT_RANK()", "!CUME_DIST()"},
}

// frameWindows has the aggregates that can be computed over a frame.
var frameWindows = map[class][]string{
	integer: {"COUNT(*)", "COUNT(@any)", "@{MIN|MAX}(@int)"},
	wide:    {"@{MIN|MAX}(@wide)", "!@{BIT_AND|BIT_OR|BIT_XOR}(@int)"},
	decimal: {"SUM(@int)", "SUM(@dec)"},
	double:  {"@{SUM|MIN|MAX}(@dbl)"},
	output:  {"AVG(@int)", "AVG(@dec)", "!@{VAR_POP|STDDEV_SAMP}(@int)"},
}
