package owner

import (
	"encoding/json"
	"io"

	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
)

// exportIdentities adds the owner's users at providers to an export, if there are any.
func (o *Owners) exportIdentities(to *ownerdata.Export) error {
	u, _, err := o.Accounts.Account(to.Owner)
	if err != nil || u == nil || u.Identities == nil || len(u.Identities.Linked) == 0 {
		return err
	}
	return to.Entry("linked_providers.ndjson", true, func(w io.Writer) error {
		for _, identity := range u.Identities.Linked {
			if err := json.NewEncoder(w).Encode(identity); err != nil {
				return err
			}
		}
		return nil
	})
}
