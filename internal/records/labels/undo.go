package labels

// CannotUndo begins the warning of a statement after which its label can't be undone.
const CannotUndo = "UNDO CHANGES cannot take this label back: "

// UndoReport is the part of a planned write that concerns undos.
type UndoReport struct {
	// Rows, Bytes and Memory estimate the write set of its undo, and the memory to plan that.
	Rows, Bytes, Memory int
	// MemoryLimit is the memory that a statement may use for planning.
	MemoryLimit int64
	// Warnings say what an undo will not restore or, for UNDO CHANGES, what it has not.
	Warnings []string
}

// Add adds the estimates for further writes.
func (r *UndoReport) Add(more UndoReport) {
	r.Rows, r.Bytes, r.Memory = r.Rows+more.Rows, r.Bytes+more.Bytes, r.Memory+more.Memory
	r.MemoryLimit = max(r.MemoryLimit, more.MemoryLimit)
}

// OutsideCall is the Note.Statement of an HTTP request that a tool has sent.
const OutsideCall = "HTTP"

// OutsideCallStays ends the message of an undo whose label has an OutsideCall.
const OutsideCallStays = "an undo cannot take back a call to an outside service"
