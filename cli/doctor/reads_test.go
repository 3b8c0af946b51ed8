package doctor_test

import (
	"context"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

func TestExamine_serverWithoutStatementStats(t *testing.T) {
	s := patient(nil)
	query := s.Query
	s.Query = func(ctx context.Context, sql string) ([][]string, error) {
		if strings.Contains(sql, "system.statement_stats") {
			return nil, fault.New(fault.TableNotFound, "table system.statement_stats does not exist")
		}
		return query(ctx, sql)
	}
	if lines := examine(t, s); len(lines) > 0 {
		t.Errorf("got %q", lines)
	}
}
