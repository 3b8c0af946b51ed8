package expr

// Shortcuts is a set of ways to get a statement's result with less work than its definition takes.
// Each is derived from the bound plan, and can be turned off so that tests can compare the results.
type Shortcuts uint32

// The shortcuts.
const (
	BlindAppends    Shortcuts = 1 << iota // CONCAT to one row, without reading it
	OptionalFilters                       // see [Builder.Simplify]
	MergedCTEs                            // a copy of a CTE for each use
	LikeRanges                            // a range for the prefix of a pattern
	KeyRanges                             // reading a part of the primary key or of an index
	IndexOrder                            // instead of sorting
	CoveringIndexes                       // instead of reading the rows
	IndexUnions                           // one search for each branch of an OR
	SemiJoins                             // IN as EXISTS, and the other way round
	NarrowedPicks                         // a filter on the subquery that picks a group's row
	GroupSeeks                            // one row of each group for MIN, MAX and DISTINCT
	HashedScans                           // a hash table instead of repeated searches
	SimplerJoins                          // an inner join or anti-join for a left join
	SortBeforeJoin                        // joining only the rows within a LIMIT
	IndexedExprs                          // the hidden column of an index for its expression
	Choices                               // among plans, when the statement runs
	MergedRanges                          // instead of sorting the rows of several ranges

	AllShortcuts Shortcuts = 1<<iota - 1
)
