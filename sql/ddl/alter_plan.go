package ddl

// RowWork is what a schema change has to do with the rows that a table already has.
type RowWork uint8

// The kinds of work, from the cheapest to the most expensive.
const (
	// NoRowWork means that every stored row is valid under the new definition.
	NoRowWork RowWork = iota
	// VerifyRows means that the rows stay where they are, but some might not fit, as with NOT NULL.
	VerifyRows
	// CopyRows means that the rows are converted and copied to new partitions, as with another
	// primary key.
	CopyRows
)

// Plan is like [Alter], but also accepts the actions that need work on the existing rows. The
// caller must do that work before it publishes the definition.
func Plan(t *Table, actions []Action, o Origin) (*Table, RowWork, error) {
	a := &alteration{origin: o, planning: true}
	next, err := a.run(t, actions)
	return next, a.work, err
}

// require records that an action needs work on the existing rows. [Alter] can't do any, so there
// it returns refusal instead.
func (a *alteration) require(work RowWork, refusal error) error {
	if !a.planning {
		return refusal
	}
	a.work = max(a.work, work)
	return nil
}
