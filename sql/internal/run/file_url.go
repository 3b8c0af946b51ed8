package run

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// fileSearch lists the places in which FILE_URL looks for an id.
type fileSearch struct {
	places  []filePlace
	lastHit int // where the next search starts, since consecutive rows often have one owner
}

// filePlace is one owner's rows of a user_files table.
type filePlace struct {
	files *ddl.Table
	owner ident.UserID
}

// filePlaceBytes estimates the memory of a filePlace and its entry in a map.
const filePlaceBytes = 96

// RowOwner returns the namespace and the owner of a row in a table of the statement. ownerColumn
// is the row's _owner if the table has rows of several owners, and otherwise "".
func (x *Execution) RowOwner(number int, ownerColumn string) (ident.NamespaceID, ident.UserID) {
	s := &x.Sources[number]
	ns := s.Table.Def.Namespace
	switch {
	case ownerColumn == "":
		return ns, s.Owner
	case s.Table.Owner == syntax.AllGroups:
		return ns, ident.GroupID(ownerColumn).Owner()
	}
	return ns, ident.UserID(ownerColumn)
}

// ReadsProfiles reports whether a table of the statement has the option READERS. For a negative
// number, it reports whether any of them has.
func (x *Execution) ReadsProfiles(number int) bool {
	for i := range x.Sources {
		if (number < 0 || i == number) && x.Sources[i].Table.Stored().Readers != ddl.NoReaders {
			return true
		}
	}
	return false
}

// OpenFileSearch prepares FindFile. It searches the files of the owners whose rows the statement
// uses, in the namespaces of those tables. A statement without per-user tables searches the files
// of the request's user or group in all namespaces.
//
// It must be called before the first row is read, because it may have to wait for a shard.
func (x *Execution) OpenFileSearch() error {
	x.files = new(fileSearch)
	added := make(map[filePlace]bool)
	add := func(ns ident.NamespaceID, owner ident.UserID) {
		p := filePlace{x.filesTable(ns), owner}
		if p.files != nil && !added[p] && x.Grow(filePlaceBytes) {
			added[p], x.files.places = true, append(x.files.places, p)
		}
	}
	perUser := false
	for i := range x.Sources {
		s := &x.Sources[i]
		def := s.Table.Def
		perUser = perUser || def.PerUser()
		if def.PerUser() && def.Bare == nil {
			add(def.Namespace, s.Owner)
		}
		for _, one := range s.Groups {
			add(def.Namespace, one.Owner)
		}
	}
	if perUser {
		return x.Err()
	}
	return x.openOwnFiles(add)
}

// openOwnFiles adds the files of the request's user or group, starting with the current namespace.
// It skips the namespaces whose files the caller may not read, unless that is all of them.
func (x *Execution) openOwnFiles(add func(ident.NamespaceID, ident.UserID)) error {
	namespaces := []ident.NamespaceID{x.Env.Namespace}
	for _, n := range x.Env.Catalog.Namespaces() {
		namespaces = append(namespaces, n.Name)
	}
	var denied error
	for _, ns := range namespaces {
		files := x.filesTable(ns)
		if files == nil {
			continue
		}
		switch owner, err := x.Env.Open(files, "", false); {
		case err == nil:
			add(ns, owner)
		case fault.Is(err, fault.PermissionDenied):
			denied = err
		default:
			return err
		}
	}
	if denied != nil && len(x.files.places) == 0 {
		return denied
	}
	return x.Err()
}

// filesTable returns the user_files table of a namespace, or nil if it has none.
func (x *Execution) filesTable(ns ident.NamespaceID) *ddl.Table {
	t, err := x.Env.Catalog.Table(ns, string(ddl.FilesTable))
	if err != nil || !t.ListsFiles() {
		return nil
	}
	return t
}

// FindFile returns the namespace and the owner of a file, or FILE_NOT_FOUND.
func (x *Execution) FindFile(id string) (ident.NamespaceID, ident.UserID, error) {
	if x.files == nil { // in EXPLAIN
		if err := x.OpenFileSearch(); err != nil {
			return "", "", err
		}
	}
	search, key := x.files, value.AppendKey(nil, value.NewText(id))
	for n := range search.places {
		if !x.TickBytes(len(key)) || !x.Tick() {
			return "", "", x.Err()
		}
		i := (search.lastHit + n) % len(search.places)
		p := search.places[i]
		if found, err := x.hasFile(p, key); found || err != nil {
			search.lastHit = i
			return p.files.Namespace, p.owner, err
		}
	}
	return "", "", fault.New(fault.FileNotFound, "FILE_URL: file %.64q does not exist or has another "+
		"owner; call FILE_URL on the FILE column, in the statement or step that reads it, or name the "+
		"file's group in the request", id)
}

// hasFile ignores the writes of an open transaction, which can't add files.
func (x *Execution) hasFile(p filePlace, key []byte) (bool, error) {
	part, ok := x.Env.View.Partition(p.files.Partition(p.files.ShardIn(x.Env.Layout(), p.owner)))
	if !ok { // the table was dropped meanwhile
		return false, nil
	}
	rec, found, err := table.Table{Part: part}.Peek(x.Env.View, p.owner, key)
	return found && !rec.Deleted, err
}
