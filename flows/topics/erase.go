package topics

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Redactor is how ERASE USER reaches topics; see core/internal/owners/ownerdata. The function it
// returns removes the messages and dead letters about the user's rows, and replaces the user as the
// author in those about rows of groups. A removed message keeps its offset.
func (s *Service) Redactor(_ context.Context, _ ident.ShardID, user ident.UserID, alias string) (
	func(*catalog.Kept, *catalog.Document) (bool, error), error,
) {
	return func(k *catalog.Kept, d *catalog.Document) (bool, error) {
		switch {
		case !user.NamedInJSON(d.Text):
			return false, nil
		case k == catalog.KeptTopicLetters:
			return s.redactLetter(d, user, alias)
		}
		return s.redactBatch(d, user, alias)
	}, nil
}

func (s *Service) redactLetter(d *catalog.Document, user ident.UserID, alias string) (bool, error) {
	var l letterDoc
	if err := json.Unmarshal(d.Text, &l); err != nil {
		return false, err
	}
	if l.Owner == user {
		d.Text = nil
		return true, nil
	}
	changed, err := l.replaceAuthor(s.sourceOf(&l.stored), user, alias)
	if changed {
		d.Text, err = json.Marshal(l)
	}
	return changed, err
}

func (s *Service) redactBatch(d *catalog.Document, user ident.UserID, alias string) (
	changed bool, err error,
) {
	var b batchDoc
	if err := json.Unmarshal(d.Text, &b); err != nil {
		return false, err
	}
	for i := range b.Messages {
		m := &b.Messages[i]
		if m.Owner == user {
			*m, changed = stored{}, true
			continue
		}
		replaced, err := m.replaceAuthor(s.sourceOf(m), user, alias)
		if err != nil {
			return false, err
		}
		changed = changed || replaced
	}
	if changed {
		d.Text, err = json.Marshal(b)
	}
	return changed, err
}

// sourceOf returns the table of a message, or nil if it was dropped.
func (s *Service) sourceOf(m *stored) *ddl.Table {
	ns, name, _ := strings.Cut(m.Source, ".")
	if t, err := s.Catalog.Snapshot().Table(ident.NamespaceID(ns), name); err == nil {
		return t
	}
	return nil
}

// replaceAuthor replaces the user as the author in a message about a row of a group. It edits the
// text of the payload, which encoding/json has written, so that the columns keep their order.
func (m *stored) replaceAuthor(t *ddl.Table, user ident.UserID, alias string) (bool, error) {
	if _, ofGroup := m.Owner.Group(); !ofGroup {
		return false, nil
	}
	member := []byte(":") // any column, if the table was dropped or the column renamed
	if t != nil {
		if t.AuthorColumn() < 0 {
			return false, nil
		}
		column, err := json.Marshal(t.Columns[t.AuthorColumn()].Name)
		if err != nil {
			return false, err
		}
		if column = append(column, ':'); bytes.Contains(m.Payload, column) {
			member = column
		}
	}
	id, err := json.Marshal(user)
	if err != nil {
		return false, err
	}
	before := m.Payload
	m.Payload = bytes.ReplaceAll(before, []byte(string(member)+string(id)),
		[]byte(string(member)+`"`+alias+`"`))
	// A cut payload does not show the author, so the key has to decide.
	changed, key := !bytes.Equal(before, m.Payload), m.Key
	if changed || bytes.HasPrefix(before, []byte(`{"`+cutMember+`"`)) {
		m.Key = replaceInKey(t, key, string(user), alias)
	}
	return changed || key != m.Key, nil
}

// replaceInKey replaces the author in a result of keyText. If the author's position is unknown,
// because t is nil, was altered or has a comma in a value, it replaces each part that is the id.
func replaceInKey(t *ddl.Table, key, id, alias string) string {
	if parts := strings.Split(key, ","); t != nil && len(parts) == len(t.PrimaryKey) {
		if i := slices.Index(t.PrimaryKey, t.AuthorColumn()); i >= 0 && parts[i] == id {
			parts[i] = alias
			return strings.Join(parts, ",")
		} else if i < 0 {
			return key
		}
	}
	key = "," + key + ","
	for range 2 { // adjacent parts share a comma
		key = strings.ReplaceAll(key, ","+id+",", ","+alias+",")
	}
	return key[1 : len(key)-1]
}
