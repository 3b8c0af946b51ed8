package command_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/core/command"
)

func TestCommand_keyWritesNeedRelease03(t *testing.T) {
	c := &command.Command{Writes: []command.Write{command.RaiseCounter(100, 1, "ana", 1<<63)}}
	parsed, err := command.Parse(c.Append(nil))
	if err != nil || parsed.Version() != command.Release03 {
		t.Fatalf("%+v, %v", parsed, err)
	}
	if raise, ok := command.ParseRaise(parsed.Writes[0].Payload); !ok || raise != (command.Raise{To: 1 << 63}) {
		t.Errorf("%+v, %v", raise, ok)
	}
}

func FuzzParseReference(f *testing.F) {
	f.Add(command.Reference{ParentIndex: 1, Child: 300, ChildSchema: 2, ChildIndex: 3, Former: 299}.Append(nil))
	f.Add(command.Raise{To: 7, First: 5}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if ref, ok := command.ParseReference(b); ok {
			if again, ok := command.ParseReference(ref.Append(nil)); !ok || again != ref {
				t.Errorf("%+v became %+v", ref, again)
			}
		}
		if raise, ok := command.ParseRaise(b); ok {
			if again, ok := command.ParseRaise(raise.Append(nil)); !ok || again != raise {
				t.Errorf("%+v became %+v", raise, again)
			}
		}
	})
}
