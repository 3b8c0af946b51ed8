package owner

import (
	"encoding/json"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// newJoiningStore returns the store of invitations, blocks and the records of direct groups. Each
// is deleted with either of the users that it names. Push subscriptions share this store, because a
// node of release 0.3 would refuse a new one's id.
func (o *Owners) newJoiningStore() *ownerdata.Documents {
	return o.newDocuments("joining",
		"invitations, blocks, push subscriptions and records of direct groups",
		ownerdata.RedactorFunc(
			func(user ident.UserID, _ *catalog.Kept, d *catalog.Document) (bool, error) {
				text := d.Text
				if d.Text = nil; !user.NamedInJSON(text) {
					return false, nil
				}
				return joining.Mentions(text, func(u ident.UserID) bool { return u == user })
			}), storedstate.EraseIfNamed)
}

// exportBlocks adds the users whom the owner has blocked to an export, if there are any.
func (o *Owners) exportBlocks(to *ownerdata.Export) error {
	blocks, err := catalog.KeptBlocks.On(o.shard(to.Owner)).Of(to.Owner).Documents(o.DB, to.View, nil)
	if err != nil || len(blocks) == 0 {
		return err
	}
	return to.Entry("blocked_users.ndjson", true, func(w io.Writer) error {
		for _, doc := range blocks {
			var line struct {
				User  ident.UserID `json:"user"`
				Since time.Time    `json:"since"`
			}
			if err := json.Unmarshal(doc.Text, &line); err != nil {
				return err
			}
			if err := json.NewEncoder(w).Encode(line); err != nil {
				return err
			}
		}
		return nil
	})
}
