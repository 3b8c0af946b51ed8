package backup

import (
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/jsondoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// hasKind reports whether a backup of the scope has a kind of state.
func (s Scope) hasKind(k *storedstate.Kind) bool {
	switch {
	case s.Owner != "":
		return k.Backup >= storedstate.OwnerBackup
	case s.Namespace != "":
		return k.Backup >= storedstate.NamespaceBackup
	}
	return k.Backup >= storedstate.DatabaseBackup
}

// hasName reports whether a full name, such as a flow's, is in the scope's namespace.
func (s Scope) hasName(name string) bool {
	return s.Namespace == "" || strings.HasPrefix(name, string(s.Namespace)+".")
}

func (s Scope) hasDocument(key docKey) bool { return s.hasName(nameOf(key.pk)) }

// backsUp is hasKind for one backup, which may lack the runs of flows.
func (a *About) backsUp(k *storedstate.Kind) bool {
	return a.hasKind(k) && (a.FlowRuns || k.Owner != storedstate.EventOwner)
}

// copies reports whether a restore of the scope copies the documents of a kind.
func (s Scope) copies(k *storedstate.Kind) bool {
	return k.Restore == storedstate.Copied ||
		k.Restore == storedstate.CopiedWithDatabase && s == Scope{}
}

// excludes reports whether an owner's keys are outside the scope.
func (s Scope) excludes(owner ident.UserID) bool {
	return s.Owner != "" && owner != "" && owner != s.Owner
}

// undeclaredNote returns a warning for the message of a backup's job if the store has state that
// this release does not know. An error would leave a server without backups after a rollback.
func (b *Backups) undeclaredNote() string {
	switch names, err := storedstate.Undeclared(b.DB); {
	case err != nil:
		return "; warning: failed to check for data of an unknown kind: " + err.Error()
	case len(names) > 0:
		return "; warning: these partitions have data of an unknown kind, which can't be restored, so " +
			"back up with the release that wrote it: " + listNames(names)
	}
	return ""
}

// filter reports whether a version of a row belongs in the backup. It may replace the payload of
// a document by the part that belongs there.
func (t *taking) filter(def *ddl.Table, owner ident.UserID, pk []byte, rec *row.Record) (
	bool, error,
) {
	if def.Kind != ddl.SystemTable {
		return true, nil
	}
	name := nameOf(string(pk))
	k := storedstate.OfDocument(def.ID, owner, name)
	if rec.Deleted && k != nil && k.Owner == storedstate.Topic {
		rec.Payload = nil // or each message would be shipped again when it expires
	}
	switch {
	case k == nil: // see undeclaredNote
		return t.Scope == Scope{}, nil
	case !t.backsUp(k) || t.excludes(owner):
		return false, nil
	case k.Table == catalog.KeptCursors && name == flowrun.PositionsName: // see addPositions
		return false, nil
	case k.Erasure == storedstate.EraseMessages && !t.FlowPositions: // no restore would read them
		return false, nil
	case k.Owner == storedstate.EventOwner:
		return t.includesRun(k.Table, name, rec)
	case k.Sealed != storedstate.NoSecrets && k.Restore.Reason != "":
		return true, editDocument(k.Table, name, rec,
			func(doc *map[string]json.RawMessage) { delete(*doc, k.Sealed) })
	case t.Namespace != "" && k.Table == catalog.KeptLabels:
		return true, t.hideOtherTable(name, rec)
	case t.Namespace == "" || k.Owner == storedstate.Server || k.Owner.InKey():
		return true, nil
	case k.Owner == storedstate.Topic:
		id, _, _, _ := topics.PlaceOf(name)
		return t.followers.topics[id] != nil, nil
	}
	namespace, err := k.NamespaceOf(name, func(doc any) error { return k.Table.Decode(*rec, doc) })
	if err == nil && namespace == t.Namespace && k.Table == catalog.KeptTables {
		return true, t.addSharedParents(name, rec)
	}
	return namespace == t.Namespace, err
}

// editDocument replaces the payload of a document. Members that T does not declare are preserved.
func editDocument[T any](k *catalog.Kept, name string, rec *row.Record, edit func(*T)) error {
	var doc jsondoc.Lossless[T]
	if err := k.Decode(*rec, &doc); err != nil {
		return err
	}
	edit(&doc.Value)
	w, err := k.Put(name, doc, 0)
	rec.Payload = w.Payload
	return err
}
