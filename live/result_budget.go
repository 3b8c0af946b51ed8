package live

// One statement can wake thousands of results, each with one of its rows. If each of them read the
// statement's whole history, the work would be quadratic. So a result that is woken by value reads
// only about as many changes as computing it again would read rows. If there are more, it is
// computed again, which makes an update cost a small multiple of the cheaper way.
//
// That cost is estimated from the last whole computation. If the result has since become more
// costly, one needless computation corrects the estimate.
//
// Publish could instead record the changes that wake each result. But that takes memory and time on
// the commit path, and would still need this rule for commits beyond Publish's work budget.

const (
	// minHistoryBudget is the fixed cost of computing a result, as a number of changes.
	minHistoryBudget = 32
	// entriesPerChange is the number of history entries that count as one change if only their
	// operation is read, and no row.
	entriesPerChange = 4
)

// historyBudget returns the number of changes that are worth reading to avoid computing the result
// again. rows is a lower bound on the rows that this would read. The caller holds the updateLock.
func (rr *resultRead) historyBudget(rows int) int {
	if !rr.result.byValue {
		return unlimited
	}
	return minHistoryBudget + max(rows, rr.result.wholeRunRows)
}

// entryBudget returns the number of history entries to search for a kind of operation. Such a
// search only refines events, which are correct without it. The caller holds the updateLock.
func (rr *resultRead) entryBudget() int {
	most := rr.hub.opts.ScanRows
	return min(most, entriesPerChange*min(most, rr.historyBudget(len(rr.result.cur.entries))))
}

// measureWholeRun starts to count the rows that an update reads to compute the whole result. The
// returned function saves the count for historyBudget.
func (rr *resultRead) measureWholeRun() (done func()) {
	if rr.usage == nil { // a resume, which computes a past version without the updateLock
		return func() {}
	}
	before := rr.rowsRead + rr.usage.RowsRead
	return func() { rr.result.wholeRunRows = int(rr.rowsRead + rr.usage.RowsRead - before) }
}
