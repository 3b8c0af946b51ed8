package dialect

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Words of the statements for joining groups.
const (
	wordInvite  = "INVITE"
	wordJoin    = "JOIN"
	wordOpen    = "OPEN"
	wordBlock   = "BLOCK"
	wordUnblock = "UNBLOCK"
)

// createInvite reads the rest of CREATE INVITE FOR GROUP 'id' [ROLE r] [WITH (...)].
func (p *parser) createInvite() (Kind, Node, error) {
	if err := p.expect("FOR", wordGroup); err != nil {
		return 0, nil, err
	}
	n := &ast.CreateInvite{Role: ident.Writer}
	var err error
	if n.Group, err = p.groupID(); err == nil && p.accept("ROLE") {
		n.Role, err = p.memberRole()
	}
	if err == nil && p.accept(wordWith) {
		err = p.inviteOptions(n)
	}
	if err != nil {
		return 0, nil, err
	}
	return p.complete(CreateInvite, n)
}

func (p *parser) inviteOptions(n *ast.CreateInvite) error {
	opts, err := p.options()
	if err != nil {
		return err
	}
	for _, o := range opts {
		switch o.name {
		case "expires":
			n.Expires, err = ddl.ParseSpan("option EXPIRES", o.value)
		case "uses":
			n.Uses, err = parseUses(o.value)
		case "user":
			n.User, err = ident.ParseUserID(o.value)
		default:
			err = fault.New(fault.InvalidParameter,
				"unknown invitation option %s; the options are EXPIRES, USES and USER",
				strings.ToUpper(fault.Excerpt(o.name, maxExcerpt)))
		}
		if err == nil && n.User != "" && n.Uses > 1 {
			err = fault.New(fault.InvalidParameter,
				"an invitation for one user can be used only once; remove option USES or USER")
		}
		if err != nil {
			return p.at(o.at, err)
		}
	}
	return nil
}

func parseUses(s string) (int, error) {
	uses, err := strconv.ParseInt(s, 10, 32)
	if err != nil || uses < 1 {
		return 0, fault.New(fault.InvalidParameter,
			"option USES must be a positive integer, not %q; omit it for no limit",
			fault.Excerpt(s, maxExcerpt))
	}
	return int(uses), nil
}

// inviteToken consumes 'token'. Its error does not quote the input, which may be a token.
func (p *parser) inviteToken() (string, error) {
	if k := p.peek().Kind; k != String && k != Parameter {
		return "", p.fail(fault.InvalidSQL, "expected the invitation's token in single quotes")
	}
	return p.text("a token")
}

// dropInvite reads the rest of DROP INVITE [IF EXISTS] 'token'.
func (p *parser) dropInvite() (Kind, Node, error) {
	ifExists := p.ifExists()
	token, err := p.inviteToken()
	if err != nil {
		return 0, nil, err
	}
	return p.complete(DropInvite,
		&ast.DropInvite{Token: token, Group: principal.InvitationGroup(token), IfExists: ifExists})
}

// joinGroup reads JOIN GROUP 'id' and JOIN GROUP BY INVITE 'token'.
func (p *parser) joinGroup() (Kind, Node, error) {
	if err := p.expect(wordJoin, wordGroup); err != nil {
		return 0, nil, err
	}
	if p.accept("BY", wordInvite) {
		token, err := p.inviteToken()
		if err != nil {
			return 0, nil, err
		}
		return p.complete(JoinByInvite,
			&ast.JoinByInvite{Token: token, Group: principal.InvitationGroup(token)})
	}
	id, err := p.groupID()
	if err != nil {
		return 0, nil, err
	}
	return p.complete(JoinGroup, &ast.JoinGroup{Group: id})
}

// openDirectGroup reads OPEN DIRECT GROUP WITH 'user'.
func (p *parser) openDirectGroup() (Kind, Node, error) {
	if err := p.expect(wordOpen, "DIRECT", wordGroup, wordWith); err != nil {
		return 0, nil, err
	}
	user, err := p.userID()
	if err != nil {
		return 0, nil, err
	}
	return p.complete(OpenDirectGroup, &ast.OpenDirectGroup{User: user})
}

// blockUser reads BLOCK USER 'user' and UNBLOCK USER 'user'.
func (p *parser) blockUser(kind Kind) (Kind, Node, error) {
	p.next()
	if err := p.expect(wordUser); err != nil {
		return 0, nil, err
	}
	user, err := p.userID()
	if err != nil {
		return 0, nil, err
	}
	return p.complete(kind, &ast.BlockUser{User: user, Unblock: kind == UnblockUser})
}

// parseJoinPolicy reports whether the value of a group's option JOIN lets anyone join.
func parseJoinPolicy(s string) (open bool, err error) {
	switch strings.ToLower(s) {
	case "open":
		return true, nil
	case "invite", "closed":
		return false, nil
	}
	return false, fault.New(fault.InvalidParameter,
		"option JOIN must be 'open' or 'invite', not %q", fault.Excerpt(s, maxExcerpt))
}
