package procedurestmt_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

func TestCall_defaults(t *testing.T) {
	s := openShop(t)
	const params = "(a INT DEFAULT -1, b INT, c TEXT DEFAULT 'x''y', d BYTES DEFAULT 'raw', e INT DEFAULT NULL)"
	s.define("p", params+" DO (SELECT IFNULL(a, 'NULL'), b, IFNULL(c, 'NULL'), LENGTH(d), IFNULL(e, 'NULL'))")
	for call, want := range map[string]string{
		"(1, 2)":                                 "1 2 x'y 3 NULL",
		"(NULL, 2, NULL)":                        "NULL 2 NULL 3 NULL",
		"(1, 2, 'c', 'd', 5)":                    "1 2 c 1 5",
		` USING ('{"b": 2}')`:                    "-1 2 x'y 3 NULL",
		` USING ('{"b": 2, "c": null, "e": 5}')`: "-1 2 NULL 3 5",
	} {
		s.Want(alice, want, "CALL app.p"+call)
	}
	for call, want := range map[string]string{
		"(1)": "expected 2 to 5", "(1, 2, 3, 4, 5, 6)": "expected 2 to 5", ` USING ('{"a": 1}')`: "argument b is missing",
	} {
		if err := s.Fails(alice, fault.InvalidParameter, "CALL app.p"+call); !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", call, err)
		}
	}
	if got := s.Rows(root, "SHOW CREATE PROCEDURE app.p"); !strings.Contains(got, params) {
		t.Error(got)
	}
	if got := s.Rows(root, "SHOW PROCEDURES"); strings.Count(got, `"optional":true`) != 4 || !strings.Contains(got, "e INT DEFAULT NULL") {
		t.Error(got)
	}

	s.define("kinds", `(d DECIMAL(5, 2) DEFAULT 1.5, j JSON DEFAULT '{"k": 1}', e ENUM('x', 'y') DEFAULT 'y', f BOOLEAN DEFAULT TRUE,
		big BIGINT DEFAULT 9007199254740993, t DATE DEFAULT '2020-02-03') DO (SELECT d, j->>'$.k', e, f, big, t)`)
	for _, call := range []string{"", "()", " USING ('{}')"} {
		s.Want(alice, "1.50 1 y true 9007199254740993 2020-02-03", "CALL app.kinds"+call)
	}
}

func TestCreateProcedure_checksDefaults(t *testing.T) {
	s := openShop(t)
	for param, code := range map[string]fault.Code{
		"INT DEFAULT 'x'": fault.TypeMismatch, "TINYINT DEFAULT 300": fault.ValueOutOfRange,
		"VARCHAR(1) DEFAULT 'xy'": fault.ValueOutOfRange, "INT DEFAULT": fault.InvalidSQL,
		"TIMESTAMP DEFAULT NOW()": fault.Unsupported, "INT DEFAULT (1 + 1)": fault.Unsupported,
		"INT DEFAULT 1 + 1": fault.Unsupported, "INT DEFAULT other": fault.Unsupported,
	} {
		s.Fails(root, code, "CREATE PROCEDURE app.p(a "+param+") DO (SELECT a)")
	}
}
