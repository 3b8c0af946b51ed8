package signup

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/accountindex"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// maxExcerpt bounds the input that an error message repeats.
const maxExcerpt = 64

// parseNewID validates an id that a stranger has chosen.
func parseNewID(text string) (ident.UserID, error) {
	id, err := ident.ParseUserID(text)
	if err != nil {
		return "", err
	}
	folded := fold(text)
	var problem string
	switch _, err := ident.ParseUserID(folded); {
	case strings.ContainsAny(folded, ":@|"): // these are for outside providers and email addresses
		problem = "must not contain :, @ or |"
	case strings.ContainsFunc(folded, isInvisible):
		problem = "must not contain invisible characters"
	case endsInBlank(text):
		problem = "must not end with an accent that has no letter"
	case strings.HasPrefix(folded, "dropped-") || strings.HasPrefix(folded, "erased-"):
		problem = "is reserved" // for the AUTHOR of rows whose user is gone
	case principal.IsGenerated(ident.UserID(folded)):
		problem = "is reserved" // an expired guest may have had it
	case folded == "*":
		problem = "is reserved" // for all owners, in ns.*.t and in the audit log
	case err != nil:
		problem = "is not allowed"
	default:
		return id, nil
	}
	return "", fault.New(fault.InvalidParameter, "user id %q %s; choose another id",
		fault.Excerpt(text, maxExcerpt), problem)
}

// blanks are drawn as nothing, although Unicode classes them as symbols, letters or marks: the
// empty Braille pattern, the object replacement character, two hieroglyphic blanks, the Khitan
// filler and the null notehead.
const blanks = "\u2800\ufffc\U00013441\U00013442\U00016fe4\U0001d159"

func isInvisible(r rune) bool {
	return strings.ContainsRune(blanks, r) || unicode.In(r, unicode.Variation_Selector,
		unicode.Other_Default_Ignorable_Code_Point, unicode.Zl, unicode.Zp)
}

// errTaken is the same for every cause, so that it doesn't reveal who is in a group or has rows.
func errTaken(id ident.UserID) error {
	return fault.New(fault.AlreadyExists, "user id %q is already taken; choose another id", id)
}

// checkAccounts refuses an id if an account has any spelling of it, or an erased user had it.
func (s *Service) checkAccounts(id ident.UserID) error {
	u, _, err := s.parts.Accounts.Account(id)
	if err != nil {
		return err
	}
	if u != nil {
		return errTaken(id)
	}
	db := s.parts.Tables.DB
	part, err := accountindex.Partition(db)
	if err != nil {
		return err
	}
	v := db.View()
	defer v.Release()
	textTag := value.AppendKey(nil, value.NewText(""))[:1]
	found, err := idRange{part: part, prefix: row.Key("", textTag)}.has(v, spellingsOf(string(id)))
	if found {
		return errTaken(id)
	}
	return err
}

// checkOwners refuses an id if anything is stored for a user or group with any spelling of it. The
// spellings hash to different shards, so it searches all of them. The id's own shard needs a
// leader, because the account would get the rows that are stored there.
func (s *Service) checkOwners(ctx context.Context, id ident.UserID) error {
	layout := s.parts.Tables.DB.Layout()
	own := layout.Of(id)
	others := slices.DeleteFunc(layout.Users(), func(s ident.ShardID) bool { return s == own })
	shards, err := s.searchOtherShards(ctx, id, others)
	if err != nil {
		return err
	}
	shards = append(shards, ident.SystemShard, own)
	return s.ownerInShard.Each(ctx, shards, string(id), func(ident.ShardID, bool) error {
		return errTaken(id)
	})
}

// findOwnerHere emits true if a shard has rows of a user or group with any spelling of id.
//
// It searches all tables with rows per owner, and all of catalog.AllKept. So any document that is
// stored under its owner reserves the owner's id, as those of groups and memberships do.
func (s *Service) findOwnerHere(
	ctx context.Context, shard ident.ShardID, id string, emit func(bool) error,
) error {
	if err := s.parts.CatchUp(ctx); err != nil { // a shard can have rows of a table before that
		return err
	}
	db, names := s.parts.Tables.DB, spellingsOf(id)
	v := db.View()
	defer v.Release()
	tables := slices.DeleteFunc(slices.Clone(s.parts.Catalog.Snapshot().All()),
		func(t *ddl.Table) bool { return !t.PerUser() })
	for _, k := range catalog.AllKept() {
		tables = append(tables, k.Table())
	}
	users, _ := row.RowSpace()
	groups := slices.Concat(users, []byte(ident.GroupID("").Owner()))
	for _, t := range tables {
		part, ok := db.Partition(t.Partition(shard))
		if !ok {
			continue
		}
		for _, prefix := range [][]byte{users, groups} {
			// An owner can still read the deleted rows of a table, so they count.
			found, err := idRange{part, prefix, t.PerUser()}.has(v, names)
			if err != nil {
				return err
			}
			if found {
				return emit(true)
			}
		}
		if err := ctx.Err(); err != nil {
			return fault.From(err)
		}
	}
	return nil
}

// idRange is a range of rows whose keys consist of a prefix, an id, a zero byte and anything else.
type idRange struct {
	part        store.Partition
	prefix      []byte
	withDeleted bool // deleted rows count too
}

// has reports whether the range has a row under one of the spellings.
func (r idRange) has(v *store.View, all []*spellings) (bool, error) {
	for _, names := range all {
		if found, err := r.search(v, names); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

func (r idRange) search(v *store.View, names *spellings) (found bool, err error) {
	c := v.Cursor(r.part, r.prefix)
	defer func() {
		if closeErr := c.Close(); err == nil {
			err = closeErr
		}
	}()
	for from, more := names.after(""); more; {
		if c.Seek(store.Range{Lo: []byte(from)}); !c.Next() {
			break
		}
		head, _, _ := bytes.Cut(c.Key(), []byte{0})
		id := string(head)
		if names.include(id) {
			if found, err := r.hasRowOf(&c, id); found || err != nil {
				return found, err
			}
		}
		from, more = names.after(id)
	}
	return false, nil
}

// hasRowOf reports whether any of id's rows counts. The cursor must be on the first of them.
func (r idRange) hasRowOf(c *store.Cursor, id string) (bool, error) {
	if r.withDeleted {
		return true, nil
	}
	prefix := []byte(id + "\x00")
	for more := true; more && bytes.HasPrefix(c.Key(), prefix); more = c.Next() {
		if rec, err := row.ParseRecord(c.Value()); err != nil || !rec.Deleted {
			return err == nil, err
		}
	}
	return false, nil
}
