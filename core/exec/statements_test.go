package exec

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// TestOwn_saysWhatWasDone is inside the package since the table is nobody else's business.
func TestOwn_saysWhatWasDone(t *testing.T) {
	for k, s := range rowStatements() {
		if (s.verb != "") != (k.Info().Class == dialect.Write) {
			t.Errorf("%s: the answer of a write says what was done", k)
		}
	}
}

func TestKindsByEffect_hasEveryKind(t *testing.T) {
	declared := make(map[dialect.Kind][]effect)
	for effect, kinds := range kindsByEffect {
		for _, k := range kinds {
			declared[k] = append(declared[k], effect)
		}
	}
	for _, k := range dialect.Kinds() {
		if effects := declared[k.Kind]; len(effects) != 1 {
			t.Errorf("%s has %d effects; list it once in kindsByEffect", k.Text, len(effects))
		} else if (effects[0] == changesRows) != (k.Class == dialect.Write) {
			t.Errorf("%s: exactly the writes have the effect changesRows", k.Text)
		}
	}
}
