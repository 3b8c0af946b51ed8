package ownerdata

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/kalamdb/kalamdb-go/commons/clock"
)

// DroppedAlias returns the name that replaces a dropped user in AUTHOR columns, given the seq at
// which the id was cleared for a new account. Restores and imports derive the same name from it.
func DroppedAlias(reused clock.Seq) string {
	sum := sha256.Sum256([]byte(reused.String()))
	return "dropped-" + hex.EncodeToString(sum[:4])
}
