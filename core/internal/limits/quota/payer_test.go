package quota_test

import (
	"context"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
)

var company = ident.GroupID("company").Owner()

// companyPayer implements quota.Payers for one group.
type companyPayer struct{ payer ident.UserID }

func (p *companyPayer) Payer(owner ident.UserID) (ident.UserID, error) {
	if owner == company {
		return p.payer, nil
	}
	return owner, nil
}

func (p *companyPayer) Groups(_ context.Context, user ident.UserID) ([]ident.UserID, error) {
	if user == p.payer && user != company {
		return []ident.UserID{company}, nil
	}
	return nil, nil
}

func TestLedger_payerChangesDuringAWrite(t *testing.T) {
	stored, counts := map[ident.UserID]int64{"ana": 1, company: 2}, map[ident.UserID]int{}
	payers, now := &companyPayer{"ana"}, time.Now()
	l := quota.New(quota.Options{
		Limits: quota.Amount{Rows: 10}, Payers: payers, Now: func() time.Time { return now },
		Count: func(_ context.Context, owner ident.UserID) (quota.Amount, error) {
			counts[owner]++
			return quota.Amount{Rows: stored[owner]}, nil
		},
	})
	wantRoom := func(owner ident.UserID, rows int64) {
		t.Helper()
		exceeds := l.Check(t.Context(), owner, quota.Amount{Rows: rows + 1})
		if fits := l.Check(t.Context(), owner, quota.Amount{Rows: rows}); fits != nil || !fault.Is(exceeds, fault.QuotaExceeded) {
			t.Errorf("%s should have room for %d rows; for those: %v; for one more: %v", owner, rows, fits, exceeds)
		}
	}
	for _, c := range []struct {
		payer                    ident.UserID
		during, after, anasAfter int64
	}{{company, 8, 5, 9}, {"ana", 4, 1, 1}} {
		r, err := l.Reserve(t.Context(), company, quota.Amount{Rows: 3})
		if err != nil {
			t.Fatal(err)
		}
		payers.payer = c.payer
		l.PayerChanged(company, "ana")
		wantRoom(company, c.during)
		stored[company] += 3
		r.Commit()
		wantRoom(company, c.after)
		wantRoom("ana", c.anasAfter)
		wantRoom("ben", 10)
	}
	if counts["ben"] != 1 {
		t.Errorf("another user was counted %d times", counts["ben"])
	}
}
