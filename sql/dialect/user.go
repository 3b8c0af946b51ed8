package dialect

import (
	"strings"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Limits of an account's fields, in bytes.
const (
	maxPassword = 1024
	maxEmail    = 254
)

// account collects the clauses of CREATE USER and ALTER USER.
type account struct {
	password *string
	isHash   bool
	role     *ident.Role
	email    *string
	verified bool
	storage  *ident.StorageID
	key      bool
	readOnly *bool
	locked   *bool
}

func (p *parser) createUser() (Kind, Node, error) {
	n := &ast.CreateUser{IfNotExists: p.ifNotExists(), Role: ident.RoleUser}
	var err error
	if n.ID, err = p.userID(); err != nil {
		return 0, nil, err
	}
	p.accept(wordWith)
	var a account
	for p.i < len(p.toks) {
		if err := p.accountClause(&a); err != nil {
			return 0, nil, err
		}
	}
	n.Password, n.PasswordIsHash, n.APIKey = a.password, a.isHash, a.key
	n.ReadOnly = a.readOnly != nil && *a.readOnly
	n.Locked = a.locked != nil && *a.locked
	if a.role != nil {
		n.Role = *a.role
	}
	if a.email != nil {
		n.Email, n.EmailVerified = *a.email, a.verified
	}
	if a.storage != nil {
		n.Storage = *a.storage
	}
	return CreateUser, n, nil
}

func (p *parser) alterUser() (Kind, Node, error) {
	n := &ast.AlterUser{}
	var err error
	if n.ID, err = p.userID(); err != nil {
		return 0, nil, err
	}
	if n.DropTOTP = p.accept("DROP", "TOTP"); n.DropTOTP {
		return p.complete(AlterUser, n)
	}
	if !p.accept("SET") && !p.is("ACCOUNT") {
		return 0, nil, p.failExpected("SET, ACCOUNT LOCK, ACCOUNT UNLOCK or DROP TOTP")
	}
	var a account
	for {
		if err := p.accountClause(&a); err != nil {
			return 0, nil, err
		}
		p.acceptKind(Comma)
		if p.i >= len(p.toks) {
			break
		}
	}
	n.Password, n.Role, n.Email, n.Storage = a.password, a.role, a.email, a.storage
	n.PasswordIsHash, n.APIKey, n.ReadOnly, n.Locked = a.isHash, a.key, a.readOnly, a.locked
	n.EmailVerified = a.verified
	return AlterUser, n, nil
}

// accountClause consumes one clause of CREATE USER or ALTER USER.
func (p *parser) accountClause(a *account) error {
	at := p.i
	clause, given := p.word(), false
	var err error
	switch {
	case p.accept("PASSWORD"), p.accept("IDENTIFIED", "BY"):
		given, a.isHash = a.password != nil, p.accept("HASH")
		a.password, err = p.password()
	case p.accept("ROLE"):
		given = a.role != nil
		a.role, err = p.role()
	case p.accept("EMAIL"):
		given = a.email != nil
		a.email, err = p.email()
		a.verified = p.accept("VERIFIED")
	case p.accept(wordStorage):
		given = a.storage != nil
		a.storage, err = p.userStorage()
	case p.accept("API", "KEY"):
		clause, given, a.key = "API KEY", a.key, true
	case p.accept("READ", "ONLY"):
		clause, given, a.readOnly = "READ ONLY or READ WRITE", a.readOnly != nil, new(true)
	case p.accept("READ", "WRITE"):
		clause, given, a.readOnly = "READ ONLY or READ WRITE", a.readOnly != nil, new(false)
	case p.accept("ACCOUNT", "LOCK"):
		clause, given, a.locked = "ACCOUNT LOCK or UNLOCK", a.locked != nil, new(true)
	case p.accept("ACCOUNT", "UNLOCK"):
		clause, given, a.locked = "ACCOUNT LOCK or UNLOCK", a.locked != nil, new(false)
	case p.is("OAUTH"):
		return p.unsupported("%s is not supported for users; use PASSWORD", clause)
	default:
		return p.failExpected("PASSWORD 'p', API KEY, READ ONLY, ROLE r, EMAIL 'e', STORAGE 'id', " +
			"ACCOUNT LOCK or ACCOUNT UNLOCK")
	}
	if given && err == nil {
		return p.at(at, fault.New(fault.InvalidSQL, "%s is specified twice; remove one", clause))
	}
	return err
}

func (p *parser) password() (*string, error) {
	p.acceptOperator("=")
	at := p.i
	s, err := p.text("a password")
	if err != nil {
		return nil, err
	}
	if s == "" || len(s) > maxPassword {
		return nil, p.at(at, fault.New(fault.InvalidParameter,
			"a password must be 1 to %d bytes long", maxPassword))
	}
	return &s, nil
}

func (p *parser) role() (*ident.Role, error) {
	p.acceptOperator("=")
	at := p.i
	var s string
	var err error
	if p.peek().Kind == String {
		s, err = p.text("a role")
	} else {
		s, err = p.name("a role (user, service, dba or monitor)")
	}
	if err != nil {
		return nil, err
	}
	r, err := ident.ParseRole(s)
	return &r, p.at(at, err)
}

// email consumes an address, or ” for none.
func (p *parser) email() (*string, error) {
	p.acceptOperator("=")
	at := p.i
	s, err := p.text("an email address")
	if err != nil {
		return nil, err
	}
	odd := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	name, domain, found := strings.Cut(s, "@")
	ok := found && name != "" && domain != "" && len(s) <= maxEmail && !strings.ContainsFunc(s, odd)
	if s != "" && !ok {
		return nil, p.at(at, fault.New(fault.InvalidParameter,
			"%q is not a valid email address; use the format name@domain",
			fault.Excerpt(s, maxExcerpt)))
	}
	return &s, nil
}

// userStorage consumes the id of a storage, or NULL or ” for none.
func (p *parser) userStorage() (*ident.StorageID, error) {
	p.acceptOperator("=")
	none := ident.StorageID("")
	if p.accept("NULL") {
		return &none, nil
	}
	if t := p.peek(); t.Kind == String && UnquoteString(t.Text(p.src)) == "" {
		p.i++
		return &none, nil
	}
	id, err := p.storageID()
	return &id, err
}

func (p *parser) dropUser() (Kind, Node, error) {
	n := &ast.DropUser{IfExists: p.ifExists()}
	var err error
	if n.ID, err = p.userID(); err != nil {
		return 0, nil, err
	}
	return p.complete(DropUser, n)
}
