package model

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

const (
	// usageDays is how long usage is kept after its day.
	usageDays = 100
	// maxUsageRows bounds the rows of system.model_usage that a statement reads.
	maxUsageRows = 500_000
)

// selection is the documents of an owner from a first to a last day. An empty field means any.
type selection struct {
	Owner ident.UserID `json:"owner"`
	First string       `json:"first"`
	Last  string       `json:"last"`
}

// each calls f with the selected documents of a shard. Those of a cap need its owner.
func (s selection) each(
	v *store.View, shard ident.ShardID, f func(ident.UserID, *dayUsage) error,
) error {
	table, end := catalog.KeptModelUsage.On(shard), s.Last+"~"
	visit := func(owner ident.UserID, seq clock.Seq, decode func(any) error) error {
		u := &dayUsage{seq: seq, Reserved: make(map[string]reservation)}
		if err := decode(u); err != nil {
			return err
		}
		return f(owner, u)
	}
	if s.Owner == "" {
		return table.EachNamed(nil, v, func(
			owner ident.UserID, name string, seq clock.Seq, decode func(any) error,
		) error {
			if name < s.First || name >= end || strings.HasPrefix(string(owner), capPrefix) ||
				v.Layout().Of(owner) != shard {
				return nil
			}
			return visit(owner, seq, decode)
		})
	}
	if v.Layout().Of(s.Owner) != shard {
		return store.ErrMoved
	}
	return table.Of(s.Owner).Between(nil, v, min(s.First, end), end, false,
		func(_ string, seq clock.Seq, decode func(any) error) error {
			return visit(s.Owner, seq, decode)
		})
}

// usageRow is a document with a balance in place of its reservations.
type usageRow struct {
	Owner ident.UserID `json:"owner"`
	dayUsage
	balance
}

func (l *ledger) listHere(
	ctx context.Context, shard ident.ShardID, s selection, emit func(usageRow) error,
) error {
	v, now := l.Tables.DB.View(), l.Now()
	defer v.Release()
	return s.each(v, shard, func(owner ident.UserID, u *dayUsage) error {
		r := usageRow{Owner: owner, dayUsage: *u}
		r.add(u, now)
		r.Reserved = nil
		return cmp.Or(emit(r), ctx.Err())
	})
}

// list returns the selected rows, keyed by day, model and owner, since a shard's answer may start
// over.
func (l *ledger) list(ctx context.Context, s selection) (map[[3]string]usageRow, error) {
	rows := make(map[[3]string]usageRow)
	take := func(_ ident.ShardID, r usageRow) error {
		if rows[[3]string{r.Day, r.Model, string(r.Owner)}] = r; len(rows) > maxUsageRows {
			return fault.New(fault.QuotaExceeded, "the statement reads more than %d rows of "+
				"system.model_usage; select one user_id or fewer days", maxUsageRows)
		}
		return nil
	}
	return rows, followSplits(ctx, l.Tables, func() error {
		layout := l.Tables.DB.Layout()
		if s.Owner != "" {
			return l.lister.Each(ctx, []ident.ShardID{layout.Of(s.Owner)}, s, take)
		}
		if err := l.lister.Each(ctx, layout.Users(), s, take); err != nil {
			return err
		}
		return system.CheckLayout(ctx, l.Tables.DB, l.Tables.Log, layout)
	})
}

func (l *ledger) balanceOf(ctx context.Context, owner ident.UserID, at time.Time) (
	b balance, err error,
) {
	rows, err := l.list(ctx, selection{owner, dayOf(at), dayOf(at)})
	for _, r := range rows {
		b = balance{b.Total + r.Total, b.Recent + r.Recent}
	}
	return b, err
}

// TokensToday returns the tokens that count against a model's cap, including reserved ones.
func (s *Service) TokensToday(ctx context.Context, model string) (int64, error) {
	b, err := s.ledger.balanceOf(ctx, capOwner(model), s.deps.Now())
	return b.Total, err
}

// UsageRows returns the rows of system.model_usage that a caller may see. It may leave out those of
// other payers than user, and those outside the days from first to last; each can be empty.
func (s *Service) UsageRows(ctx context.Context, id session.Identity, user, first, last string) (
	rows [][]value.Value, err error,
) {
	// An empty result would make a back end bill nothing.
	if id.Role == ident.RoleService && id.As == "" && user != "" && user != string(id.Caller) {
		return nil, fault.New(fault.PermissionDenied, "a service sees a user's rows of "+
			"system.model_usage only while acting for them; use EXECUTE AS USER, or a dba's account")
	}
	owners := []ident.UserID{""}
	if !access.Manages(id.Role) || id.As != "" {
		owners[0] = cmp.Or(id.As, id.Caller)
	} else if owner, err := ident.ParseUserID(user); err == nil {
		owners = []ident.UserID{owner, ident.GroupID(owner).Owner()}
	}
	var all []usageRow
	for _, owner := range owners {
		found, err := s.ledger.list(ctx, selection{owner, validDay(first), validDay(last)})
		if err != nil {
			return nil, err
		}
		all = slices.AppendSeq(all, maps.Values(found))
	}
	slices.SortFunc(all, func(a, b usageRow) int {
		return cmp.Or(cmp.Compare(a.Day, b.Day), cmp.Compare(a.Model, b.Model),
			cmp.Compare(a.Owner.Shown(), b.Owner.Shown()))
	})
	for _, r := range slices.DeleteFunc(all, func(r usageRow) bool { return r.Calls == 0 }) {
		day, err := value.Parse(value.Date, r.Day)
		if err != nil {
			return nil, err
		}
		rows = append(rows, []value.Value{day, result.Text(r.Model), result.Text(r.Owner.Shown()),
			value.NewBigInt(r.Calls), value.NewBigInt(r.Input), value.NewBigInt(r.Output),
			value.NewBigInt(r.Cached)})
	}
	return rows, nil
}

// validDay returns a text that has the form of dayOf, and "" for any other.
func validDay(text string) string {
	if _, err := time.Parse(time.DateOnly, text); err != nil {
		return ""
	}
	return text
}

// ExportUsage adds the owner's usage to an archive, if there is any.
func ExportUsage(to *ownerdata.Export, shard ident.ShardID) error {
	var lines bytes.Buffer
	err := selection{Owner: to.Owner}.each(to.View, shard, func(_ ident.UserID, u *dayUsage) error {
		u.Reserved = nil
		return json.NewEncoder(&lines).Encode(u)
	})
	if err != nil || lines.Len() == 0 {
		return err
	}
	return to.Entry("model_usage.ndjson", true, func(w io.Writer) error {
		_, err := lines.WriteTo(w)
		return err
	})
}
