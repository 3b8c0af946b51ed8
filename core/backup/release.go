package backup

import (
	"errors"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/webhook"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// requireRelease04 refuses a feature while the cluster may have nodes of release 0.3.
func (b *Backups) requireRelease04(feature string) error {
	return upgrade.Gate(func() bool {
		return b.Alone || b.Machine.CommandVersion() >= command.Release04
	}).Require(feature)
}

// checkRelease refuses to restore a database or namespace with documents that some nodes would
// ignore or could not run. It comes before the first change. Adopt checks tables and views.
func (b *Backups) checkRelease(c *chain, r *Restore) error {
	if r.VerifyOnly || b.requireRelease04("") == nil {
		return nil
	}
	kinds := map[*catalog.Kept]string{catalog.KeptProcedures: "procedure"}
	if r.As == "" || r.As == r.Namespace { // a copy does not get these
		kinds[catalog.KeptFlows], kinds[catalog.KeptTopics] = "flow", "topic"
		kinds[catalog.KeptWebhooks] = "webhook"
	}
	if r.Scope == (Scope{}) {
		kinds[catalog.KeptUsers], kinds[catalog.KeptPushKeys] = "account", "Web Push key"
		kinds[catalog.KeptPushSubscriptions], kinds[catalog.KeptModels] = "push subscription", "model"
	}
	for k, noun := range kinds {
		name, err := c.findDocumentOf04(k, r.Namespace)
		if err != nil {
			return err
		}
		if name != "" {
			return b.requireRelease04("the backup's " + noun + " " + name)
		}
	}
	return nil
}

// findDocumentOf04 returns the name of a document that needs release 0.4, or "". Unless ns is "",
// it looks only at the documents of that namespace.
func (c *chain) findDocumentOf04(k *catalog.Kept, ns ident.NamespaceID) (string, error) {
	docs, err := c.docs(k)
	if err != nil {
		return "", err
	}
	for key, rec := range docs {
		name, decode := nameOf(key.pk), func(doc any) error { return k.Decode(rec, doc) }
		in, _, _ := strings.Cut(name, ".")
		if k == catalog.KeptWebhooks {
			var d webhook.Definition
			if err := decode(&d); err != nil {
				return "", err
			}
			in = string(d.Namespace)
		}
		if ns != "" && in != string(ns) {
			continue
		}
		isNew, err := upgrade.DocumentOf04(k, decode)
		if err != nil || isNew || k == catalog.KeptPushKeys {
			return name, err
		}
	}
	return "", nil
}

// hasDefinitionsOf04 reports whether a procedure, flow, topic, webhook or model of the backup needs
// release 0.4. One that can't be read counts as such.
func (t *taking) hasDefinitionsOf04() (found bool) {
	v := t.DB.View()
	defer v.Release()
	for _, k := range []*catalog.Kept{catalog.KeptProcedures, catalog.KeptFlows, catalog.KeptTopics} {
		err := k.EachNamed(t.DB, v, func(_ ident.UserID, name string, _ clock.Seq,
			decode func(any) error,
		) (err error) {
			if !found && (t.Namespace == "" || strings.HasPrefix(name, string(t.Namespace)+".")) {
				found, err = upgrade.DocumentOf04(k, decode)
			}
			return err
		})
		found = found || err != nil
	}
	return found || t.hasWebhooks() || t.hasModels()
}

// hasAccountsOf04 reports whether the pack has an account that release 0.3 would restore without
// its second factor, suspension or the like. One that can't be read counts as such.
func (t *taking) hasAccountsOf04() bool {
	// No such account is stored before the barrier is raised.
	if t.Scope != (Scope{}) || t.Machine.CommandVersion() < command.Release04 {
		return false
	}
	if t.From != nil { // the earlier packs have their own versions
		found, err := t.changesAccountOf04()
		return found || err != nil
	}
	_, err := catalog.KeptUsers.Documents(t.DB, t.view, func(d *catalog.Document) (bool, error) {
		found, err := upgrade.AccountOf04(d.Text)
		if found {
			err = errAccountOf04
		}
		return false, err
	})
	return err != nil
}

var errAccountOf04 = errors.New("backup: an account needs release 0.4")

// changesAccountOf04 looks at every version of an account since the base, because a restore can
// stop at any of them.
func (t *taking) changesAccountOf04() (found bool, err error) {
	k := catalog.KeptUsers
	p, ok := t.view.Partition(k.Table().Partition(ident.SystemShard))
	if !ok {
		return false, nil
	}
	tb := table.Table{Part: p}
	if err := t.checkHistory(tb, ident.SystemShard); err != nil {
		return false, err
	}
	changes := tb.Changes(t.ctx, t.view, "", t.from(ident.SystemShard))
	defer func() { err = errors.Join(err, changes.Close()) }()
	for changes.Next() {
		rec, err := changes.After()
		if err == nil && rec != nil && !rec.Deleted {
			found, err = upgrade.DocumentOf04(k, func(doc any) error { return k.Decode(*rec, doc) })
		}
		if found || err != nil {
			return found, err
		}
	}
	return false, changes.Err()
}
