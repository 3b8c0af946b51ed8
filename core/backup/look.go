package backup

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Found is what a folder of a storage has of one scope of one database.
type Found struct {
	Path    string
	Scope   Scope
	Own     bool // of this database
	First   time.Time
	Reaches time.Time // the latest moment that can be restored
	Backups int       // a continuous backup counts once; 0 if none can be restored
	// Problem says why packs that are newer than Reaches can't be restored; "" if there are none.
	Problem string
}

// In returns what a storage has, also of databases that are no more, by path.
func (b *Backups) In(ctx context.Context, id ident.StorageID) (all []Found, err error) {
	folders, err := b.listFolders(ctx, id)
	if err != nil {
		return nil, err
	}
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		own, err := b.ownDatabases(folders[folder])
		if err != nil {
			return nil, err
		}
		all = append(all, summarize(folder, folders[folder], own)...)
	}
	return all, nil
}

// listFolders lists a whole storage, and returns the packs of each folder, oldest first and linked.
func (b *Backups) listFolders(ctx context.Context, id ident.StorageID) (
	map[string][]*entry, error,
) {
	top, err := b.at(ctx, id, "", false)
	if err != nil {
		return nil, err
	}
	folders := make(map[string][]*entry)
	for info, err := range top.List(ctx, "") {
		if err != nil {
			return nil, err
		}
		folder, name := path.Split(info.Path)
		if e := parseName(name); e != nil {
			e.info, folders[folder] = info, append(folders[folder], e)
		}
	}
	names := slices.Sorted(maps.Keys(folders))
	for group := range slices.Chunk(names, transfersAtOnce) {
		err := forEach(ctx, group, func(folder string) error {
			at, err := b.at(ctx, id, folder, false)
			if err != nil {
				return err
			}
			return at.link(ctx, folders[folder])
		})
		if err != nil {
			return nil, err
		}
	}
	return folders, nil
}

// summarize returns what the packs of a folder can restore, by database and scope.
func summarize(folder string, packs []*entry, own map[string]bool) (list []Found) {
	type key struct {
		database string // "" for this one
		scope    Scope
	}
	index, at := make(map[key]int), &place{Folder: folder}
	for _, e := range packs { // by age
		if e.kind == closing {
			continue
		}
		h := e.described()
		if e.gap != nil {
			for i := range list {
				if e.at.After(list[i].Reaches) && (h == nil || h.Scope == list[i].Scope) {
					list[i].Problem = fault.From(at.gapError(e)).Message
				}
			}
			continue
		}
		k := key{h.Database, h.Scope}
		if own[h.Database] {
			k.database = ""
		}
		i, known := index[k]
		if !known {
			i = len(list)
			index[k] = i
			list = append(list, Found{Path: strings.TrimSuffix(folder, "/"), Scope: h.Scope,
				Own: own[h.Database], First: e.at})
		}
		list[i].Reaches, list[i].Problem = e.at, ""
		if e.series == "" || list[i].Backups == 0 { // not a later piece of a continuous backup
			list[i].Backups++
		}
	}
	if last := packs[len(packs)-1]; len(list) == 0 {
		return []Found{{Path: strings.TrimSuffix(folder, "/"), First: packs[0].at, Reaches: last.at,
			Problem: fault.From(at.gapError(last)).Message}}
	}
	return list
}
