package timelimit_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

func TestFill_keepsTheLimitThatATestSets(t *testing.T) {
	var transaction, rerun time.Duration
	statement := time.Millisecond
	timelimit.Fill(&statement, &transaction, &rerun)
	if statement != time.Millisecond || min(transaction, rerun) <= timelimit.Patience {
		t.Errorf("statement %v, transaction %v, rerun %v", statement, transaction, rerun)
	}
}

func TestPatience_isTheSameInAllLanguages(t *testing.T) {
	for file, format := range map[string]string{
		"sdk/typescript/test/patience.mjs": "patience = %.0f_000;",
		"sdk/python/tests/harness.py":      "PATIENCE = %.1f ",
		"sdk/dart/test/harness.dart":       "patience = Duration(seconds: %.0f);",
	} {
		want := fmt.Sprintf(format, timelimit.Patience.Seconds()/timelimit.Slower)
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), want) {
			t.Errorf("%s must have %q", file, want)
		}
	}
}
