package owner

import (
	"context"
	"encoding/json"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/system"
)

// RemoveGroupExports removes the exports and uploaded archives of a dropped group, which would
// otherwise count against nobody's quota. It keeps the exports that a service or an administrator
// requested, who may import them after creating the group again. It is for cleanup.Cleaner, and
// may be repeated.
func (o *Owners) RemoveGroupExports(ctx context.Context, g ident.GroupID) error {
	if err := o.Log.Barrier(ctx, ident.SystemShard); err != nil {
		return err
	}
	return system.Retry(ctx, func() error {
		all, err := exportStore{o: o}.of(g.Owner())
		if err != nil {
			return err
		}
		for _, d := range all {
			var e Export
			if err := json.Unmarshal(d.Text, &e); err != nil {
				return err
			}
			if e.Uncharged {
				continue
			}
			if err := o.remove(ctx, &e, d.Seq); err != nil {
				return err
			}
		}
		return nil
	})
}
