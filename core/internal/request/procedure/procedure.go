// Package procedure holds the stored form of procedures, compiles their steps, and decides who may
// call one and with which rights. It runs nothing: core/exec runs CALL, and
// core/statement/internal/procedurestmt changes definitions. It starts no goroutines.
package procedure

import (
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store"
)

// Definition is a document of catalog.KeptProcedures; see docs/format/catalogue.md.
type Definition struct {
	Namespace ident.NamespaceID `json:"namespace"`
	Name      string            `json:"name"`
	Text      string            `json:"text"`         // of CREATE PROCEDURE, after the name
	By        ident.UserID      `json:"by,omitempty"` // the definer; "" after their erasure
	Defined   clock.Seq         `json:"defined"`      // when Text and By were set
	Grants    []string          `json:"grants,omitempty"`
	// CommitOnReturn is set if Text has that option, which release 0.3 can't parse.
	CommitOnReturn bool `json:"commit_on_return,omitempty"`
	// Dialect is the ddl.CheckDialect of the release that set Text, or 0 before 0.6.
	Dialect int `json:"dialect,omitempty"`
}

// GranteeUser is the grantee of a call outside a group. In a group it is the member's role.
const GranteeUser = "user"

// Grantees lists all grantees, in the order of [Definition.Grants].
var Grantees = []string{
	GranteeUser, string(ident.Reader), string(ident.Writer), string(ident.Admin),
	principal.VisitorGrantee,
}

// ChangeGrants returns grants with the changed grantees added or, with revoke, removed.
func ChangeGrants(grants, changed []string, revoke bool) []string {
	return slices.DeleteFunc(slices.Clone(Grantees), func(grantee string) bool {
		if slices.Contains(changed, grantee) {
			return revoke
		}
		return !slices.Contains(grants, grantee)
	})
}

// Key returns the name of a procedure's document, which is also its full name.
func Key(ns ident.NamespaceID, name string) string { return string(ns) + "." + name }

// FullName returns the name with its namespace.
func (d *Definition) FullName() string { return Key(d.Namespace, d.Name) }

// SQLName is FullName for use in SQL.
func (d *Definition) SQLName() string {
	return quote.IdentIfNeeded(string(d.Namespace)) + "." + d.Name
}

// Statement returns the CREATE PROCEDURE statement.
func (d *Definition) Statement() string { return "CREATE PROCEDURE " + d.SQLName() + d.Text }

// DefinedAt returns when the procedure was created or last replaced.
func (d *Definition) DefinedAt() time.Time { return d.Defined.Time() }

// NotFound returns the error for a procedure that does not exist.
func NotFound(key string) error {
	return fault.New(fault.NotFound, "procedure %s does not exist; SHOW PROCEDURES lists them", key)
}

// DefinerProblem returns why an account, which may be nil, can't lend its rights to the procedure,
// or "" if it can.
func (d *Definition) DefinerProblem(definer *ddl.User) string {
	switch {
	case definer == nil:
		return "its definer has no account"
	case definer.Deleted != nil || definer.Reused > d.Defined:
		return "its definer was dropped"
	case definer.Role != ident.RoleService && !access.Manages(definer.Role):
		return "its definer no longer has the role service or dba"
	}
	return ""
}

// Procedure is a definition with its compiled steps. It is immutable.
type Procedure struct {
	Definition
	Program

	seq clock.Seq // of its document
}

// SameSteps reports whether two versions of a procedure run the same steps for the same definer.
// Their grants may differ.
func (p *Procedure) SameSteps(other *Procedure) bool {
	return p.Text == other.Text && p.By == other.By && p.Dialect == other.Dialect
}

// Cache reads procedures, and keeps the recently used ones compiled. It is safe for concurrent use.
type Cache struct {
	db       *store.DB
	compiled *textcache.Cache[string, *Procedure]
}

// cacheBytes bounds the compiled procedures.
const cacheBytes = 32 << 20

// NewCache returns an empty cache for a store.
func NewCache(db *store.DB) *Cache {
	return &Cache{db, textcache.New[string](textcache.Options[*Procedure]{Bytes: cacheBytes})}
}

// Get returns a procedure as a view has it, or NOT_FOUND.
func (c *Cache) Get(v *store.View, key string) (*Procedure, error) {
	seq, err := catalog.KeptProcedures.Seq(c.db, v, key)
	if err != nil {
		return nil, err
	}
	if seq == 0 {
		return nil, NotFound(key)
	}
	if p, ok := c.compiled.Get(key); ok && p.seq == seq {
		return p, nil
	}
	p := &Procedure{seq: seq}
	if _, err := catalog.KeptProcedures.Get(c.db, v, key, &p.Definition); err != nil {
		return nil, err
	}
	if p.Program, err = p.Compile(); err != nil {
		return nil, err
	}
	c.compiled.Put("", key, p)
	return p, nil
}

// Authorize checks that a caller may call p, and returns the identity that its steps run with.
// member is the role of the acting user in the caller's group, if there are both.
//
// The steps of a definer's procedure have the definer's present role and act for nobody, so no
// group role or access rule limits them. Caller and Group stay, for the audit log and for plain
// table names.
func (c *Cache) Authorize(
	v *store.View, p *Procedure, caller session.Identity, member ident.MemberRole,
) (session.Identity, error) {
	granted, err := p.checkGrant(caller, member)
	if err != nil || p.Invoker {
		return caller, err
	}
	definer := new(ddl.User)
	seq, err := catalog.KeptUsers.Get(c.db, v, string(p.By), definer)
	if err != nil {
		return caller, err
	}
	if seq == 0 {
		definer = nil
	}
	if problem := p.DefinerProblem(definer); problem != "" {
		return caller, fault.New(fault.PermissionDenied, "procedure %s can't run, because %s; have a "+
			"dba define it again with CREATE OR REPLACE PROCEDURE", p.FullName(), problem)
	}
	steps := caller
	steps.As, steps.ExemptFromRules = "", true
	if granted || caller.Role != ident.RoleService { // only a grant gives a service a dba's rights
		steps.Role = definer.Role
	}
	return steps, nil
}

// checkGrant refuses a caller who needs a grant and has none. For one who needs none, it reports
// whether a user whom they could act for has one.
func (d *Definition) checkGrant(caller session.Identity, member ident.MemberRole) (bool, error) {
	inGroup := caller.Group != ""
	if caller.Role != ident.RoleUser && (caller.As == "" || caller.ExemptFromRules) {
		return slices.ContainsFunc(d.Grants, func(g string) bool {
			return inGroup == (g != GranteeUser && g != principal.VisitorGrantee)
		}), nil
	}
	grantee := GranteeUser
	if inGroup {
		grantee = string(member)
	}
	if caller.Caller == principal.Visitor {
		grantee = principal.VisitorGrantee
	}
	// What anyone may call also works after a login.
	if slices.Contains(d.Grants, grantee) || !inGroup && d.AdmitsVisitors() {
		return true, nil
	}
	return false, fault.New(fault.PermissionDenied, "%s has no EXECUTE on procedure %s; a service or "+
		"dba can allow it with GRANT EXECUTE ON PROCEDURE %[2]s TO %[1]s", grantee, d.FullName())
}
