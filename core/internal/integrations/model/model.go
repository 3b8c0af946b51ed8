// Package model holds the stored form of named models, decides who may use one, and calls it.
// core/statement/internal/modelstmt changes definitions, and core/exec computes EMBED. Its only
// goroutines are those of open connections and of settlements, which [Service.Close] ends. See
// docs/adr/0093-named-models.md.
package model

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// Definition is a document of catalog.KeptModels; see docs/format/catalogue.md.
type Definition struct {
	Name       string       `json:"name"`
	API        string       `json:"api"`
	URL        string       `json:"url"`
	RemoteName string       `json:"remote_name"`      // the provider's name for the model
	Sealed     []byte       `json:"sealed,omitempty"` // the secret, encrypted for SealLabel
	Dimensions int          `json:"dimensions,omitempty"`
	MaxTokens  int          `json:"max_tokens,omitempty"`
	Options    string       `json:"options,omitempty"` // a JSON object with more fields for requests
	Grants     []string     `json:"grants,omitempty"`  // in the order of procedure.Grantees
	By         ident.UserID `json:"by,omitempty"`      // "" after their erasure
	Changed    time.Time    `json:"changed"`
	// DailyTokens caps the tokens of all callers in a day, unless it is 0.
	DailyTokens int `json:"daily_tokens,omitempty"`
	// Headers and Query are as in modelapi.Model.
	Headers string `json:"headers,omitempty"`
	Query   string `json:"query,omitempty"`
	// FormerFingerprints are those that the model had at other URLs, oldest first.
	FormerFingerprints []string `json:"former_fingerprints,omitempty"`
}

// SealLabel binds the encrypted secret to its model and to the server that it was given for.
func (d *Definition) SealLabel() string { return "model:" + d.Name + "@" + d.origin() }

// origin returns the scheme, host and port of the URL, or "" if it is not valid.
func (d *Definition) origin() string {
	u, err := url.Parse(d.URL)
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + strings.ToLower(u.Host)
}

// endpoint returns the model as package modelapi calls it.
func (d *Definition) endpoint(secret string) modelapi.Model {
	return modelapi.Model{API: modelapi.API(d.API), URL: d.URL, Name: d.RemoteName, Secret: secret,
		Dimensions: d.Dimensions, MaxTokens: d.MaxTokens, Options: d.Options, Headers: d.Headers,
		Query: d.Query}
}

// All returns the definitions, ordered by name.
func All(db *store.DB) (all []Definition, err error) {
	v := db.View()
	defer v.Release()
	err = catalog.KeptModels.EachNamed(db, v, func(
		_ ident.UserID, _ string, _ clock.Seq, decode func(any) error,
	) error {
		all = append(all, Definition{})
		return decode(&all[len(all)-1])
	})
	return all, err
}

// NotFound returns the error for a model that does not exist.
func NotFound(name string) error {
	return fault.New(fault.NotFound, "model %.64s does not exist; SHOW MODELS lists them", name)
}

// Caller is who uses a model.
type Caller struct {
	// Rights must include EXECUTE. In a definer's procedure they are those of its steps.
	Rights session.Identity
	// GroupRole is the acting user's role in Rights.Group, if any.
	GroupRole ident.MemberRole
	// Payer has sent the statement. The call counts against its PaidBy, or else its group.
	Payer session.Identity
}

// budget returns whose limit a call counts against, or "" for a back end's own call.
func (c *Caller) budget() ident.UserID {
	if user := c.Payer.PaidBy(); user != "" || c.Payer.Group == "" {
		return user
	}
	return c.Payer.Group.Owner()
}

// needsGrant reports whether an identity may use only the models that were granted to it.
func needsGrant(id session.Identity) bool {
	isBackEnd := id.Role == ident.RoleService || access.Manages(id.Role)
	return !isBackEnd || id.As != "" && !id.ExemptFromRules
}

// Admits reports whether the caller may execute the model. Unlike a procedure, a model does the
// same in every group, so a grant to user also holds in groups.
func (d *Definition) Admits(c Caller) bool {
	switch {
	case !needsGrant(c.Rights):
		return true
	case c.Rights.Role == ident.RoleMonitor:
		return false
	case slices.Contains(d.Grants, principal.VisitorGrantee):
		return true
	}
	return c.Rights.Caller != principal.Visitor && (slices.Contains(d.Grants, procedure.GranteeUser) ||
		slices.Contains(d.Grants, string(c.GroupRole)))
}
