package result

import (
	"context"
	"encoding/base64"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Env is what one execution of a statement sees. It is used for one execution.
type Env struct {
	Catalog *catalog.Snapshot
	DB      *store.DB   // for partition handles; data is read through View only
	View    *store.View // the caller keeps it until the Result is closed
	Cold    table.Cold  // reads the cold rows of View; nil where there are none
	Rights  Rights
	System  SystemRows
	Gen     *clock.Generator
	Guard   *timeguard.Guard // knows when the clock was wrong; may be nil
	Now     time.Time        // fixed for the statement
	// ReadAt is the time at which rows of streams must not have expired to be
	// seen, that of View; zero for Now.
	ReadAt time.Time
	Caller ident.UserID
	Role   ident.Role
	User   ident.UserID // acting user, "" when there is none
	// Group is the group whose rows a plain table name means, "" for those of a user.
	Group ident.GroupID
	// GroupRole is the acting user's role in Group, once LoadGroupRole was called; "" for none.
	GroupRole ident.MemberRole
	// Named returns whom an id in a table's name means that is not the caller's or the acting
	// user's: a group or a user. nil for always a user.
	Named     func(ident.UserID) (ident.UserID, error)
	Groups    Groups // whose rows ns.groups.t means; nil refuses it
	Namespace ident.NamespaceID
	// Pending are the writes of the open transaction, which lie over View; nil
	// outside of one. Lock is told of each row that a SELECT ... FOR UPDATE
	// reads, as the user's row had seq in View; nil refuses the clause.
	Pending *writeset.Set
	Lock    func(t *ddl.Table, owner ident.UserID, pk []byte, seq clock.Seq)
	// TemporaryRows returns all rows of a temporary table of Catalog, as writes over no stored rows.
	// If it is nil, names never refer to such tables.
	TemporaryRows func(*ddl.Table) *writeset.Set
	// Validated collects the reads that the commit has to validate: those of policies, and with
	// ValidatesReads all others too. It may be nil unless that is set.
	Validated *readset.Set
	// OwnReads, if not nil, collects the statement's own reads, unless ValidatesReads is set.
	OwnReads *readset.Own
	// Inserted is the first row of the session's last INSERT, whose Table is nil for none.
	Inserted writeset.Write
	// InsertID stands in for Inserted if that INSERT ran elsewhere or earlier. It is -1 if unknown.
	InsertID int64
	// AssignedInsertID is the last value that the execution has passed to LAST_INSERT_ID(expr), or
	// nil. The caller makes it the session's once the statement has succeeded.
	AssignedInsertID *uint64
	// Reads is asked before rows of t on a shard are read or, with write, changed.
	// An error of it ends the planning. nil allows all.
	Reads func(t *ddl.Table, s ident.ShardID, write bool) error
	// Replica, if not nil, refines Reads.
	Replica Replica
	Params  []value.Value
	// Memory is charged for the memory that the execution takes; nil charges nothing. The caller
	// releases what is still charged when the execution ends.
	Memory *memory.Account
	// Usage, if not nil, receives the cost of the execution, even if that fails.
	Usage *cost.Usage

	// Counters gives out the values of AUTO_INCREMENT counters; nil refuses to.
	Counters Counters

	// FileLinks signs the links of FILE_URL; nil refuses that function.
	FileLinks FileLinks
	// Embeddings has the values of EMBED; nil refuses that function.
	Embeddings *Embeddings
	// Target is the owner whose rows an UPDATE or DELETE of ns.*.t changes in this execution.
	Target ident.UserID

	// MaxKeyBytes limits the encoded size of new primary keys, unless it is 0.
	MaxKeyBytes int
	// Verify makes a write look up every key that it would otherwise assume; see Result.Assumed.
	Verify bool
	// Binds is set if the written rows will be deleted when the caller's connection ends.
	Binds bool
	// ValidatesReads adds all reads to Validated.
	ValidatesReads bool
	// SkipsForeignKeys turns off the checks and the actions of foreign keys.
	SkipsForeignKeys bool
	// Analyze makes EXPLAIN run the statement and report what each step cost.
	Analyze bool
	// JSONParams says that Params came as JSON; see ParamFor.
	JSONParams bool
	// ReadOnly refuses locking reads. The caller refuses the statements that write.
	ReadOnly bool
	// InProcedure is set for a step of a procedure or a flow. It means the same for every caller, and
	// must not change the caller's session.
	InProcedure bool
	// InLiveCall is set while a subscription to a CALL is opened. Run then refuses a statement whose
	// result could change, and CompileLive always materializes the result.
	InLiveCall bool
	// Dialect is the ddl.CheckDialect of the release that defined such a step, or 0 before 0.6.
	Dialect int
	// Part, if set, selects the part of a live query's result to compute; see
	// predicate.Incremental.
	Part *predicate.Part
	// MySQL is the state of the session if it is in MySQL mode, and nil otherwise.
	MySQL *MySQLSession
	// LockRow, if set, is called instead of Lock, and only for stored rows that pass the filters
	// on their table. If it returns false, the row is skipped. It must not retain pk.
	LockRow func(t *ddl.Table, owner ident.UserID, pk []byte, seq clock.Seq) (bool, error)
	// AwaitKey, if set, is called when a write or a locking read looks up a primary key, or a key of
	// the given unique index. It fails if another transaction is changing that key's row, which
	// may not be visible yet. It must not retain key.
	AwaitKey func(t *ddl.Table, owner ident.UserID, index *ddl.Index, key []byte) error
	// NamedLocks implements GET_LOCK and the related functions; nil refuses them.
	NamedLocks NamedLocks
	// Claims are the claims of Caller's token as a JSON object, or "" if there is no token.
	Claims string
}

// Rights decides whether the caller may use a table. owner is whose rows, ""
// for tables that are not per user. It returns a fault.Error.
type Rights interface {
	CheckTable(t *ddl.Table, owner ident.UserID, write bool) error
}

// Groups are the groups of the caller, as the state has them that is read.
type Groups interface {
	// List returns those that may have the caller as a member, from the shard of the caller.
	List() ([]ident.GroupID, error)
	// Has reports whether one has, from the shard of the group.
	Has(ident.GroupID) (bool, error)
}

// SystemRows gives the rows of a system table that the caller may see, with
// values in the order of the table's columns.
type SystemRows interface {
	SystemRows(ctx context.Context, t system.Table) ([][]value.Value, error)
}

// ActingUser returns whom `.user.` means in a name, or USER_REQUIRED.
func (env *Env) ActingUser() (ident.UserID, error) {
	switch {
	case env.Caller == principal.Visitor:
		return "", principal.ErrVisitorHasNoRows
	case env.User != "":
		return env.User, nil
	case env.Role == ident.RoleUser && env.Caller != "":
		return env.Caller, nil
	}
	return "", fault.New(fault.UserRequired,
		"this statement must run on behalf of a user; send X-USER-ID, or use EXECUTE AS USER "+
			"'id' (...)")
}

// CurrentUser returns who is acted for, else the caller.
func (env *Env) CurrentUser() (ident.UserID, error) {
	if env.User == "" && env.Caller != "" && env.Caller != principal.Visitor {
		return env.Caller, nil
	}
	return env.ActingUser()
}

// CheckVisible returns TABLE_NOT_FOUND for a per-user table that is hidden from the caller, whoever
// owns the rows.
func (env *Env) CheckVisible(t *ddl.Table) error {
	if t.DBAOnly && env.Rights != nil {
		if err := env.Rights.CheckTable(t, "", false); fault.Is(err, fault.TableNotFound) {
			return err
		}
	}
	return nil
}

// Open returns whose rows of t a name means, once the caller may read them or, with write,
// change them, and once the state that is read has them; "" for a table that is not per user.
// named is the id that stands in the name, "" for a plain one.
func (env *Env) Open(t *ddl.Table, named ident.UserID, write bool) (owner ident.UserID, err error) {
	switch {
	case !t.PerUser():
	case named == "" && env.Group != "":
		owner = env.Group.Owner()
	case named == "":
		owner, err = env.CurrentUser()
	case env.Named == nil || named == env.Caller || named == env.User:
		owner = named
	default:
		if err = env.ReadsOwner(t, named, false); err == nil { // a group is on the shard of its id
			owner, err = env.Named(named)
		}
	}
	if err != nil {
		return "", err
	}
	if _, ok := owner.Group(); ok { // who belongs to it is read from the same state
		if err := env.ReadsOwner(t, owner, write); err != nil {
			return "", err
		}
		return owner, env.Rights.CheckTable(t, owner, write)
	}
	if err := env.Rights.CheckTable(t, owner, write); err != nil {
		return "", err
	}
	return owner, env.ReadsOwner(t, owner, write)
}

// OpenGroups returns the owners of the rows of t that ns.groups.t means, once the state that is
// read has them. Groups that the caller does not belong to any more, or whose role
// there lacks SELECT, are not among them.
func (env *Env) OpenGroups(t *ddl.Table) (owners []ident.UserID, err error) {
	if err := env.CheckVisible(t); err != nil {
		return nil, err
	}
	if env.Groups == nil {
		return nil, fault.New(fault.Unsupported,
			"reading the rows of all groups is not supported here")
	}
	user, err := env.CurrentUser()
	if err == nil {
		err = env.ReadsOwner(t, user, false) // which has the list
	}
	if err != nil {
		return nil, err
	}
	groups, err := env.Groups.List()
	if err != nil {
		return nil, err
	}
	for _, g := range groups { // all of them, so that they are waited for at once
		if missing := env.ReadsOwner(t, g.Owner(), false); missing != nil {
			err = missing
		}
	}
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		is, err := env.Groups.Has(g)
		if is && err == nil {
			is, err = env.maySelect(t, g)
		}
		if err != nil {
			return nil, err
		}
		if is {
			owners = append(owners, g.Owner())
		}
	}
	return owners, nil
}

// Replica is a state that may be behind other nodes. An error of its methods ends the planning.
type Replica interface {
	// OpenOwner is Env.Reads for the rows of one owner. It is called only if that is not nil.
	OpenOwner(t *ddl.Table, s ident.ShardID, owner ident.UserID, write bool) error
	// RequireCurrent fails if a table that was opened for writing may have outdated rows.
	RequireCurrent() error
}

// ReadsOwner is Reads for the rows of one owner.
func (env *Env) ReadsOwner(t *ddl.Table, owner ident.UserID, write bool) error {
	if env.Reads == nil {
		return nil
	}
	if env.Replica != nil {
		return env.Replica.OpenOwner(t, t.ShardIn(env.Layout(), owner), owner, write)
	}
	return env.Reads(t, t.ShardIn(env.Layout(), owner), write)
}

// Author returns whom the AUTHOR column of an inserted row names: who is acted for, else the
// caller.
func (env *Env) Author() ident.UserID {
	if env.User != "" {
		return env.User
	}
	return env.Caller
}

// KeepsAuthors reports whether rows may name other authors: the server itself brings rows back that
// others have written, and takes out who was erased.
func (env *Env) KeepsAuthors() bool { return env.Role == ident.RoleSystem }

// Generate returns the value of a function that may stand in DEFAULT.
func (env *Env) Generate(f ddl.Func) (value.Value, error) {
	switch f {
	case ddl.FuncSnowflake:
		return value.NewBigInt(env.Gen.Snowflake()), nil
	case ddl.FuncUUIDv7:
		u := env.Gen.UUIDv7()
		return value.NewString(value.UUID, string(u[:])), nil
	case ddl.FuncULID:
		return value.NewText(env.Gen.ULID()), nil
	case ddl.FuncNow:
		return value.NewTimestamp(env.Now), nil
	case ddl.FuncCurrentUserID:
		if env.Caller == principal.Visitor {
			return value.NullValue, nil
		}
		u, err := env.CurrentUser()
		return value.NewText(string(u)), err
	}
	return value.Value{}, fault.New(fault.Unsupported, "function %s is not supported", f)
}

// ParamFor returns the value of a parameter that goes into, or is compared
// with, a column of kind k. JSON has no bytes: there a text is base64 when the
// column is BYTES.
func (env *Env) ParamFor(k value.Kind, v value.Value) (value.Value, error) {
	if !env.JSONParams || k != value.Bytes || v.Kind() != value.Text {
		return v, nil
	}
	raw, err := base64.StdEncoding.Strict().DecodeString(v.Str())
	if err != nil {
		return v, fault.New(fault.TypeMismatch,
			"parameter %q is not valid base64; BYTES values must be base64-encoded in JSON",
			fault.Excerpt(v.Str(), 64))
	}
	return value.NewString(value.Bytes, string(raw)), nil
}

// LastInsertID returns the result of LAST_INSERT_ID(). It decodes the inserted row only now, so
// that an INSERT need not do anything for it.
func (env *Env) LastInsertID() (int64, error) {
	if env.AssignedInsertID != nil {
		return int64(*env.AssignedInsertID), nil
	}
	if env.MySQL != nil {
		return int64(env.MySQL.LastInsertID), nil
	}
	t := env.Inserted.Table // which may have been dropped since
	if t == nil && env.InsertID == -1 {
		return 0, fault.New(fault.Unsupported, "LAST_INSERT_ID() is not available, because the last "+
			"INSERT ran on an older node, or was repeated without its id; use INSERT ... RETURNING")
	}
	if t == nil || t.AutoIncrement() < 0 {
		return env.InsertID, nil
	}
	vals := make([]value.Value, len(t.Columns))
	record := row.Record{Schema: t.Version, Codec: t.Codec, Payload: env.Inserted.Payload}
	err := t.Schema().Decode(record, vals)
	return vals[t.AutoIncrement()].Int(), err
}

// Layout returns the mapping of owners to shards: that of View, or of DB for a statement that is
// only compiled.
func (env *Env) Layout() keyspace.Layout {
	if env.View == nil {
		return env.DB.Layout()
	}
	return env.View.Layout()
}
