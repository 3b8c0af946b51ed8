package flowrun

import (
	"cmp"
	"maps"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// These members of Run.Outputs are not results of steps, whose names are in lower
// case. They are stored there to be counted, erased and backed up like results.
const (
	AskerOutput        = "ASKER"         // the user who wrote the change; tools run as this user
	PayerOutput        = "PAYER/"        // the user who caused the run
	ConversationPrefix = "CONVERSATION/" // and the key of an unfinished GENERATE step
	resultPrefix       = "RESULT/"       // and the key of a step whose write was restored
)

// SetOutput sets a member of r.Outputs in place.
func (r *Run) SetOutput(name string, out Record) {
	if r.Outputs == nil {
		r.Outputs = make(map[string]Record)
	}
	r.Outputs[name] = out
}

// Outcome returns the result of the last finished step.
func (r *Run) Outcome() Record {
	if len(r.Steps) == 0 {
		return Record{}
	}
	return r.Outputs[r.Steps[len(r.Steps)-1].Name]
}

// SetUser sets AskerOutput or PayerOutput.
func (r *Run) SetUser(output string, user ident.UserID) {
	r.SetOutput(output, Record{"id": CellOf(value.NewID(string(user)))})
}

// AskerID returns the user in AskerOutput, or "".
func (r *Run) AskerID() ident.UserID { return ident.UserID(r.Outputs[AskerOutput]["id"].Textual()) }

// PayerID returns the user in PayerOutput. A run from release 0.4 has only an asker.
func (r *Run) PayerID() ident.UserID {
	return cmp.Or(ident.UserID(r.Outputs[PayerOutput]["id"].Textual()), r.AskerID())
}

// DropConversations removes the stored conversations and restored results.
func (r *Run) DropConversations() {
	r.Outputs = maps.Clone(r.Outputs)
	maps.DeleteFunc(r.Outputs, func(name string, _ Record) bool {
		return strings.HasPrefix(name, ConversationPrefix) || strings.HasPrefix(name, resultPrefix)
	})
}

// SetWriteResult stores the result in the request record of a step's restored write.
func (r *Run) SetWriteResult(stepKey, result string, seq clock.Seq) {
	r.SetOutput(resultPrefix+stepKey,
		Record{"v1": TextCell(value.JSON, result), "seq": TextCell(value.Text, seq.String())})
}

// WriteResult returns the arguments of SetWriteResult. ok is false if there are none.
func (r *Run) WriteResult(stepKey string) (result string, seq clock.Seq, ok bool) {
	stored := r.Outputs[resultPrefix+stepKey]
	n, err := strconv.ParseInt(stored["seq"].Textual(), 10, 64)
	result = stored["v1"].Textual()
	return result, clock.Seq(n), err == nil && result != ""
}

// ChildOutput returns the name of the output in which a restore stores the
// Outcome of a child that had ended in the backup.
func ChildOutput(childID string, state State) string {
	return string(state) + "/" + childID[strings.LastIndexByte(childID, '-')+1:]
}
