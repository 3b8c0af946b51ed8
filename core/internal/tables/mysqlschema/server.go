package mysqlschema

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// characterSet is one that definitions may name. Text is stored as UTF-8 in all of them.
type characterSet struct {
	name, defaultCollation, description string
	maxBytes                            int
}

var characterSets = []characterSet{
	{"ascii", "ascii_general_ci", "US ASCII", 1},
	{"binary", "binary", "Binary pseudo charset", 1},
	{"latin1", "latin1_swedish_ci", "cp1252 West European", 1},
	{"utf8mb3", "utf8mb3_general_ci", "UTF-8 Unicode", 3},
	{"utf8mb4", ddl.DefaultCollation, "UTF-8 Unicode", 4},
}

// collations are the common collations of these character sets, with MySQL's ids.
var collations = []struct {
	name           string
	id, sortLength int
}{
	{"ascii_bin", 65, 1}, {"ascii_general_ci", 11, 1}, {"binary", 63, 1}, {"latin1_bin", 47, 1},
	{"latin1_swedish_ci", 8, 1}, {"utf8mb3_bin", 83, 1}, {"utf8mb3_general_ci", 33, 1},
	{"utf8mb3_unicode_ci", 192, 8}, {"utf8mb4_0900_ai_ci", 255, 0}, {"utf8mb4_0900_as_ci", 305, 0},
	{"utf8mb4_0900_as_cs", 278, 0}, {"utf8mb4_0900_bin", 309, 1}, {"utf8mb4_bin", 46, 1},
	{"utf8mb4_general_ci", 45, 1}, {"utf8mb4_unicode_520_ci", 246, 8}, {"utf8mb4_unicode_ci", 224, 8},
}

func maxCharBytes(charset string) int {
	for _, set := range characterSets {
		if set.name == charset {
			return set.maxBytes
		}
	}
	return 3 // utf8, which is utf8mb3
}

func characterSetRows(*Lister) (rows []row) {
	for _, set := range characterSets {
		rows = append(rows, row{"CHARACTER_SET_NAME": set.name, "DESCRIPTION": set.description,
			"DEFAULT_COLLATE_NAME": set.defaultCollation, "MAXLEN": set.maxBytes})
	}
	return rows
}

func collationRows(*Lister) (rows []row) {
	for _, c := range collations {
		r := row{"COLLATION_NAME": c.name, "CHARACTER_SET_NAME": ddl.Charset(c.name), "ID": c.id,
			"IS_DEFAULT": "", "IS_COMPILED": "Yes", "SORTLEN": c.sortLength, "PAD_ATTRIBUTE": "PAD SPACE"}
		if slices.ContainsFunc(characterSets, func(set characterSet) bool {
			return set.defaultCollation == c.name
		}) {
			r["IS_DEFAULT"] = "Yes"
		}
		if c.name == "binary" || strings.Contains(c.name, "_0900_") {
			r["PAD_ATTRIBUTE"] = "NO PAD"
		}
		rows = append(rows, r)
	}
	return rows
}

func engineRows(*Lister) []row {
	return []row{{"ENGINE": engineName, "SUPPORT": "DEFAULT", "TRANSACTIONS": "YES", "XA": "NO",
		"SAVEPOINTS": "YES", "COMMENT": "KalamDB's own storage, under the name that clients expect"}}
}

func keywordRows(*Lister) (rows []row) {
	for _, word := range reservedWords {
		rows = append(rows, row{"WORD": word, "RESERVED": 1})
	}
	return rows
}

// reservedWords are those of MySQL 8.4. JDBC tools quote the names that are among them.
var reservedWords = strings.Fields(`
	ACCESSIBLE ADD ALL ALTER ANALYZE AND AS ASC ASENSITIVE BEFORE BETWEEN BIGINT BINARY BLOB
	BOTH BY CALL CASCADE CASE CHANGE CHAR CHARACTER CHECK COLLATE COLUMN CONDITION CONSTRAINT
	CONTINUE CONVERT CREATE CROSS CUME_DIST CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP
	CURRENT_USER CURSOR DATABASE DATABASES DAY_HOUR DAY_MICROSECOND DAY_MINUTE DAY_SECOND DEC
	DECIMAL DECLARE DEFAULT DELAYED DELETE DENSE_RANK DESC DESCRIBE DETERMINISTIC DISTINCT
	DISTINCTROW DIV DOUBLE DROP DUAL EACH ELSE ELSEIF EMPTY ENCLOSED ESCAPED EXCEPT EXISTS EXIT
	EXPLAIN FALSE FETCH FIRST_VALUE FLOAT FLOAT4 FLOAT8 FOR FORCE FOREIGN FROM FULLTEXT FUNCTION
	GENERATED GET GRANT GROUP GROUPING GROUPS HAVING HIGH_PRIORITY HOUR_MICROSECOND HOUR_MINUTE
	HOUR_SECOND IF IGNORE IN INDEX INFILE INNER INOUT INSENSITIVE INSERT INT INT1 INT2 INT3 INT4
	INT8 INTEGER INTERSECT INTERVAL INTO IO_AFTER_GTIDS IO_BEFORE_GTIDS IS ITERATE JOIN
	JSON_TABLE KEY KEYS KILL LAG LAST_VALUE LATERAL LEAD LEADING LEAVE LEFT LIKE LIMIT LINEAR
	LINES LOAD LOCALTIME LOCALTIMESTAMP LOCK LONG LONGBLOB LONGTEXT LOOP LOW_PRIORITY MATCH
	MAXVALUE MEDIUMBLOB MEDIUMINT MEDIUMTEXT MIDDLEINT MINUTE_MICROSECOND MINUTE_SECOND MOD
	MODIFIES NATURAL NOT NO_WRITE_TO_BINLOG NTH_VALUE NTILE NULL NUMERIC OF ON OPTIMIZE
	OPTIMIZER_COSTS OPTION OPTIONALLY OR ORDER OUT OUTER OUTFILE OVER PARTITION PERCENT_RANK
	PRECISION PRIMARY PROCEDURE PURGE RANGE RANK READ READS READ_WRITE REAL RECURSIVE REFERENCES
	REGEXP RELEASE RENAME REPEAT REPLACE REQUIRE RESIGNAL RESTRICT RETURN REVOKE RIGHT RLIKE ROW
	ROWS ROW_NUMBER SCHEMA SCHEMAS SECOND_MICROSECOND SELECT SENSITIVE SEPARATOR SET SHOW SIGNAL
	SMALLINT SPATIAL SPECIFIC SQL SQLEXCEPTION SQLSTATE SQLWARNING SQL_BIG_RESULT
	SQL_CALC_FOUND_ROWS SQL_SMALL_RESULT SSL STARTING STORED STRAIGHT_JOIN SYSTEM TABLE
	TERMINATED THEN TINYBLOB TINYINT TINYTEXT TO TRAILING TRIGGER TRUE UNDO UNION UNIQUE UNLOCK
	UNSIGNED UPDATE USAGE USE USING UTC_DATE UTC_TIME UTC_TIMESTAMP VALUES VARBINARY VARCHAR
	VARCHARACTER VARYING VIRTUAL WHEN WHERE WHILE WINDOW WITH WRITE XOR YEAR_MONTH ZEROFILL`)
