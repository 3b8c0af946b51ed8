package backup

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Found is what a folder of a storage has of one scope of one database.
type Found struct {
	Path    string
	Scope   Scope
	Own     bool // of this database
	First   time.Time
	Reaches time.Time // the latest moment that can be restored
	Backups int       // a continuous backup counts once
}

// In returns what a storage has, also of databases that are no more, by path.
func (b *Backups) In(ctx context.Context, id ident.StorageID) (all []Found, err error) {
	at, err := b.at(ctx, id, "", false)
	if err != nil {
		return nil, err
	}
	var folders []string
	for info, err := range at.List(ctx, "") {
		if err != nil {
			return nil, err
		}
		if i := strings.LastIndexByte(info.Path, '/'); strings.HasSuffix(info.Path, packSuffix) &&
			!slices.Contains(folders, info.Path[:i+1]) {
			folders = append(folders, info.Path[:i+1])
		}
	}
	slices.Sort(folders)
	for _, f := range folders {
		at.Folder = f
		list, damaged, err := at.list(ctx)
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, damaged
		}
		databases := make(map[string]int)
		for _, one := range list { // by age
			of := one.Database + "/" + one.Scope.String()
			i, known := databases[of]
			if !known {
				i = len(all)
				databases[of] = i
				all = append(all, Found{Path: strings.TrimSuffix(f, "/"), Scope: one.Scope,
					Own: one.Database == b.Database, First: one.At})
			}
			all[i].Reaches = one.At
			if one.Series == "" { // not a later piece of a continuous backup
				all[i].Backups++
			}
		}
	}
	return all, nil
}
