package backup

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// webhookSet holds the webhooks of one restore. They return with the namespace of their procedure,
// in the command that makes it visible. The records of their events are rows of that namespace.
type webhookSet struct {
	*restoring
	restored []webhook.Definition
}

// prepare reads the definitions, and seals their secrets with this server's key.
func (h *webhookSet) prepare(ctx context.Context) error {
	docs, err := decodeDocs[webhook.Definition](h.chain, catalog.KeptWebhooks, nil)
	if err != nil || len(docs) == 0 {
		return err
	}
	keys, err := h.sealingKeys(ctx)
	if err != nil {
		return err
	}
	var renamed, locked []string
	for _, doc := range docs {
		d := *doc.value
		if h.Scope.Namespace != "" && d.Namespace != h.Scope.Namespace {
			continue
		}
		if h.As != "" && h.As != d.Namespace {
			renamed = append(renamed, d.Name)
			continue
		}
		if h.gone.at(doc.seq)(d.By) {
			d.By = ""
		}
		secret, ok := unseal(append(keys, h.Storages.Key), d.Sealed, d.SealLabel())
		if !ok {
			locked = append(locked, d.Name)
		} else if d.Sealed, err = h.Storages.Seal(secret, d.SealLabel()); err != nil {
			return err
		}
		h.restored = append(h.restored, d)
	}
	h.noteNames("these webhooks are not restored under another name, because an address has only "+
		"one procedure", renamed)
	h.noteNames("the secrets of these webhooks were encrypted with a different "+
		"storage.credentials_key, so set them again with CREATE OR REPLACE WEBHOOK", locked)
	return nil
}

// definitions returns the writes that create the webhooks, except those whose names are taken.
func (h *webhookSet) definitions() (writes []writeset.Write, _ error) {
	here, err := webhook.All(h.DB)
	if err != nil {
		return nil, err
	}
	var taken []string
	for _, d := range h.restored {
		if slices.ContainsFunc(here, func(o webhook.Definition) bool { return o.Name == d.Name }) {
			taken = append(taken, d.Name)
			continue
		}
		w, err := catalog.KeptWebhooks.Put(d.Name, d, 0)
		if err != nil {
			return nil, err
		}
		writes = append(writes, w)
	}
	h.added[catalog.KeptWebhooks] = len(h.restored) - len(taken)
	h.noteNames("these webhooks are not restored, because their names are taken", taken)
	return writes, nil
}

// noteWebhookEvents warns that rolling back some owners leaves the records of events as they are.
// A record can't follow one owner, because its event may also have changed other rows.
func (r *restoring) noteWebhookEvents() {
	var tables []string
	cat := r.Catalog.Snapshot()
	for _, n := range cat.Namespaces() {
		if webhook.CheckEventsTable(cat, n.Name) == nil {
			tables = append(tables, string(n.Name)+"."+webhook.EventsTable)
		}
	}
	r.noteNames("webhook events that were handled after that moment stay recorded, although their "+
		"changes to the restored rows are undone; to apply one again, delete its row and have it "+
		"sent again", tables)
}
