package cleanup

import (
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// overtaken reports whether the shard has fenced one of the tables since their definitions were
// read. A rewrite may then have published a copy that still has the owner's rows. If it has not,
// the last pass of any rewrite comes later and sees the erasure.
func (e *eraser) overtaken(tables []*ddl.Table) (bool, error) {
	part, err := e.Machine.Partition(e.part.Shard)
	if err != nil {
		return false, err
	}
	v := e.DB.View()
	defer v.Release()
	for _, t := range tables {
		if t.Kind != ddl.UserTable || t.State != ddl.Ready {
			continue
		}
		fence, _, err := apply.Told(v, part, t.ID)
		if err != nil || fence.Dropped || fence.Min > t.Version {
			return true, err
		}
	}
	return false, nil
}
