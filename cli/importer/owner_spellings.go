package importer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// In MySQL, the user_id 'Carol' usually refers to the user 'carol'. Here they are two owners, so
// carol would lose the row, and whoever gets the id Carol later would read it. The importer
// therefore refuses a source with such spellings, even with Options.SkipErrors: it cannot know
// which spelling is right, and the skipped rows would pass this check when imported on their own.
//
// Ids are compared at the first level of the Unicode Collation Algorithm, on which MySQL's default
// collation is based. Sign-up uses the server's collations, which this module cannot import.

// Tests lower these.
var (
	maxComparedOwners = 1_000_000
	idsPerPage        = 10_000
)

// ownerSpellings collects the owners of a source.
type ownerSpellings struct {
	firstLine map[string]int64 // by owner, exactly as written
	collator  *collate.Collator
	buffer    collate.Buffer
}

// key returns the same string for ids that differ only in case, accents or trailing spaces.
func (s *ownerSpellings) key(id string) string {
	if s.collator == nil {
		s.collator = collate.New(language.Und, collate.Loose)
	}
	s.buffer.Reset()
	return string(s.collator.KeyFromString(&s.buffer, strings.TrimRight(id, " ")))
}

// collectOwner records the owner of a record, even if the record is invalid for another reason.
func (j *job) collectOwner(rec *record) error {
	if j.OwnerColumn == "" || j.DistinctOwners || j.ownerField < 0 || j.ownerField >= len(rec.cells) {
		return nil
	}
	s, id := &j.spellings, rec.cells[j.ownerField].text
	if _, seen := s.firstLine[id]; seen {
		return nil
	}
	_, err := ident.ParseUserID(strings.TrimRight(id, " "))
	if err != nil || len(id) > ident.MaxUserID {
		return nil // checkRecord reports it
	}
	if len(s.firstLine) == maxComparedOwners {
		return fault.New(fault.InvalidParameter, "%s has more than %d owners, too many to compare; "+
			"make sure that each is spelled exactly like its account's id, and pass --distinct-owners",
			j.name, maxComparedOwners)
	}
	if s.firstLine == nil {
		s.firstLine = make(map[string]int64)
	}
	s.firstLine[strings.Clone(id)] = rec.line
	return nil
}

// checkSpellings refuses owners that resemble another owner of the source, or that have no account
// or group but resemble the id of one.
func (j *job) checkSpellings(ctx context.Context) error {
	s := &j.spellings
	if len(s.firstLine) == 0 {
		return nil
	}
	defer func() { j.spellings = ownerSpellings{} }()
	resembles := make(map[string]string) // by owner, a description of the similar id
	firstByKey := make(map[string]string, len(s.firstLine))
	owners := slices.SortedFunc(maps.Keys(s.firstLine), func(a, b string) int {
		return cmp.Compare(s.firstLine[a], s.firstLine[b])
	})
	for _, id := range owners {
		key := s.key(id)
		if first, found := firstByKey[key]; found {
			resembles[id] = fmt.Sprintf("%q in %s %d", first, j.source.unit(), s.firstLine[first])
		} else {
			firstByKey[key] = id
		}
	}
	for _, kind := range []string{"user", "group"} {
		err := j.eachID(ctx, "system."+kind+"s", func(existing string) {
			key := s.key(existing)
			if id, found := firstByKey[key]; found && id == existing {
				delete(resembles, id)
				delete(firstByKey, key)
			} else if found {
				resembles[id] = fmt.Sprintf("the %s %q", kind, existing)
			}
		})
		if err != nil {
			return err
		}
	}
	if len(resembles) == 0 {
		return j.checkSawAccounts(owners)
	}
	owners = slices.DeleteFunc(owners, func(id string) bool { return resembles[id] == "" })
	for _, id := range owners[:min(len(owners), maxTold)] {
		j.note("%s %d: owner %q differs only in case, accents or trailing spaces from %s",
			j.source.unit(), s.firstLine[id], id, resembles[id])
	}
	return j.errSimilarOwners(len(owners))
}

// checkSawAccounts refuses an import whose owners could not be compared with the accounts. Numbers
// have neither case nor accents, so they need no comparison.
func (j *job) checkSawAccounts(owners []string) error {
	isText := func(id string) bool { return strings.Trim(id, "0123456789") != "" }
	if !j.isService || !slices.ContainsFunc(owners, isText) {
		return nil
	}
	return fault.New(fault.PermissionDenied, "nothing was imported into %s, because the role service "+
		"cannot list the accounts to check the owners' spelling; import as a dba, or make sure that "+
		"each owner is spelled exactly like its account's id, and pass --distinct-owners", j.Table)
}

func (j *job) errSimilarOwners(count int) error {
	return fault.New(fault.InvalidParameter, "nothing was imported into %s, because %s has %s "+
		"spelled almost like another id, and each spelling would be a separate owner; copy the "+
		"accounts' spelling in the source, as in UPDATE %s t JOIN users u ON t.%s = u.id SET "+
		"t.%[5]s = u.id, or pass --distinct-owners if they really are different owners",
		j.Table, j.name, units.Count(count, "owner"), cmp.Or(j.FromTable, "source_table"),
		sqltext.IdentIfNeeded(j.OwnerColumn))
}

// eachID calls visit for each id in a system table.
func (j *job) eachID(ctx context.Context, table string, visit func(id string)) error {
	for last := ""; ; {
		page, err := j.Client.Query(ctx, "SELECT id FROM "+table+" WHERE id > ? ORDER BY id LIMIT ?",
			last, idsPerPage)
		if err != nil {
			f := fault.From(err)
			return fault.New(f.Code, "cannot compare the owners with %s: %s", table, f.Message)
		}
		for _, row := range page.Rows {
			last = row.Text(0)
			visit(last)
		}
		if len(page.Rows) < idsPerPage {
			return nil
		}
	}
}
