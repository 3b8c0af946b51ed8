package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// runOverlaid implements live.Spec.RunOverlaid.
func (a *again) runOverlaid(
	ctx context.Context, v *store.View, overlay *writeset.Set, part predicate.Part,
	visit func([]value.Value) error,
) ([]result.Column, error) {
	past := *a
	past.overlay = overlay
	return past.run(ctx, v, &part, visit)
}
