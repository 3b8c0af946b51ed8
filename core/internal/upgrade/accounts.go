package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// raiseForAccounts is raiseForStored for accounts. There can be millions, and decoding them all
// would delay each start by seconds.
func (l *protectingLog) raiseForAccounts(
	ctx context.Context, rule *documentRule, v *store.View,
) error {
	_, err := rule.table.Documents(l.tables.DB, v, func(d *catalog.Document) (bool, error) {
		if l.covers(rule) {
			return false, errCovered
		}
		if isPlainAccount(d.Text, l.machine.CommandVersion()) {
			return false, nil
		}
		return false, l.raise(ctx, rule, func(doc any) error {
			if err := json.Unmarshal(d.Text, doc); err != nil {
				return fault.Wrap(fault.Corruption, err, "read the account %s", d.Name)
			}
			return nil
		})
	})
	if errors.Is(err, errCovered) {
		return nil
	}
	return err
}

// AccountOf04 reports whether the text of an account needs release 0.4. It decodes few accounts.
func AccountOf04(text []byte) (bool, error) {
	if isPlainAccount(text, command.Release03) {
		return false, nil
	}
	return DocumentOf04(catalog.KeptUsers, func(doc any) error { return json.Unmarshal(text, doc) })
}

// isPlainAccount reports whether the text of an account shows that accountNeeds asks for no more
// than a barrier. It lists the members that are harmless, so an account with any other is decoded,
// and so is one with a value that merely looks like a member.
func isPlainAccount(text []byte, barrier command.Version) bool {
	if bytes.Contains(text, []byte(`"imported:`)) ||
		barrier < Release02 && bytes.Contains(text, []byte(ident.RoleMonitor)) {
		return false
	}
	for {
		before, after, found := bytes.Cut(text, []byte(`":`))
		if !found {
			return true
		}
		switch string(before[bytes.LastIndexByte(before, '"')+1:]) {
		case "id", "role", "email", "secret", "created", "epoch", "changed", "email_changes":
		case "email_verified", "email_unproven", "issuer":
			if barrier < command.Release03 {
				return false
			}
		default:
			return false
		}
		text = after
	}
}
