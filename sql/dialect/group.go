package dialect

import (
	"strings"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// maxGroupName bounds the name that a group is shown by, in bytes.
const maxGroupName = 256

// groupID consumes the id of a group, as 'text' or an identifier.
func (p *parser) groupID() (ident.GroupID, error) {
	at := p.i
	var s string
	var err error
	if p.peek().Kind == String {
		s = UnquoteString(p.next().Text(p.src))
	} else if s, err = p.name("a group id"); err != nil {
		return "", err
	}
	id, err := ident.ParseGroupID(s)
	return id, p.at(at, err)
}

// createGroup reads CREATE GROUP [IF NOT EXISTS] ['id'] [WITH (name = 's')].
func (p *parser) createGroup() (Kind, Node, error) {
	n := &ast.CreateGroup{IfNotExists: p.ifNotExists()}
	var err error
	if n.IfNotExists || p.i < len(p.toks) && !p.is(wordWith) {
		if n.ID, err = p.groupID(); err != nil {
			return 0, nil, err
		}
	}
	if p.accept(wordWith) {
		set, err := p.groupOptions(CreateGroup)
		if err != nil {
			return 0, nil, err
		}
		if n.Open = set.open; set.name != nil {
			n.Name = *set.name
		}
	}
	return p.complete(CreateGroup, n)
}

// groupSettings are the options of a group. An option that is not given is nil.
type groupSettings struct {
	name             *string
	open, selfPaying *bool
}

// groupOptions consumes (name = 's', join = 's', payer = 's').
func (p *parser) groupOptions(k Kind) (set groupSettings, err error) {
	opts, err := p.options()
	if err != nil {
		return set, err
	}
	for _, o := range opts {
		switch {
		case o.name == "join":
			set.open = new(bool)
			*set.open, err = parseJoinPolicy(o.value)
		case o.name == "payer" && k == CreateGroup:
			err = fault.New(fault.InvalidParameter, "CREATE GROUP does not take option PAYER; a group "+
				"that a service or dba creates has its own quotas, and for a user's group they can run "+
				"ALTER GROUP ... SET (payer = 'group')")
		case o.name == "payer":
			set.selfPaying = new(bool)
			*set.selfPaying, err = parsePayer(o.value)
		case o.name != "name":
			err = fault.New(fault.InvalidParameter,
				"unknown group option %s; the options are NAME and JOIN, and PAYER in ALTER GROUP",
				strings.ToUpper(fault.Excerpt(o.name, maxExcerpt)))
		case len(o.value) > maxGroupName || strings.ContainsFunc(o.value, unicode.IsControl):
			err = fault.New(fault.InvalidParameter,
				"a group name must be at most %d bytes long and must not contain control "+
					"characters", maxGroupName)
		default:
			set.name = &o.value
		}
		if err != nil {
			return set, p.at(o.at, err)
		}
	}
	return set, nil
}

func parsePayer(s string) (selfPaying bool, err error) {
	switch strings.ToLower(s) {
	case "group":
		return true, nil
	case "creator":
		return false, nil
	}
	return false, fault.New(fault.InvalidParameter,
		"option PAYER must be 'group' or 'creator', not %q", fault.Excerpt(s, maxExcerpt))
}

// alterGroup reads ALTER GROUP 'id' and what is to change.
func (p *parser) alterGroup() (Kind, Node, error) {
	n := &ast.AlterGroup{}
	var err error
	if n.ID, err = p.groupID(); err != nil {
		return 0, nil, err
	}
	switch {
	case p.accept("ADD", wordMember):
		n.Change = ast.AddMember
	case p.accept("SET", wordMember):
		n.Change = ast.SetMember
	case p.accept("DROP", wordMember):
		n.Change = ast.DropMember
	case p.accept("SET"):
		n.Change = ast.SetGroup
		at := p.i
		var set groupSettings
		if set, err = p.groupOptions(AlterGroup); err == nil && set == (groupSettings{}) {
			err = p.at(at, fault.New(fault.InvalidSQL,
				"ALTER GROUP ... SET requires at least one option, as in SET (name = 's')"))
		}
		n.Name, n.Open, n.SelfPaying = set.name, set.open, set.selfPaying
	default:
		err = p.failExpected("ADD MEMBER, SET MEMBER, DROP MEMBER or SET")
	}
	if err == nil && n.Change != ast.SetGroup {
		err = p.member(n)
	}
	if err != nil {
		return 0, nil, err
	}
	return p.complete(AlterGroup, n)
}

// member consumes 'user' [ROLE r] of an ALTER GROUP.
func (p *parser) member(n *ast.AlterGroup) (err error) {
	if n.Member, err = p.userID(); err != nil || n.Change == ast.DropMember {
		return err
	}
	if n.Change == ast.AddMember && !p.is("ROLE") {
		n.Role = ident.Writer
		return nil
	}
	if err := p.expect("ROLE"); err != nil {
		return err
	}
	n.Role, err = p.memberRole()
	return err
}

// memberRole consumes a member's role, as 'text' or an identifier.
func (p *parser) memberRole() (_ ident.MemberRole, err error) {
	at := p.i
	var role string
	if p.peek().Kind == String {
		role, err = p.text("a role")
	} else {
		role, err = p.name("a role (reader, writer or admin)")
	}
	if err != nil {
		return "", err
	}
	parsed, err := ident.ParseMemberRole(role)
	return parsed, p.at(at, err)
}

// dropGroup reads DROP GROUP [IF EXISTS] 'id'.
func (p *parser) dropGroup() (Kind, Node, error) {
	n := &ast.DropGroup{IfExists: p.ifExists()}
	var err error
	if n.ID, err = p.groupID(); err != nil {
		return 0, nil, err
	}
	return p.complete(DropGroup, n)
}

// showMembers reads SHOW MEMBERS OF 'id'.
func (p *parser) showMembers() (Kind, Node, error) {
	if err := p.expect("OF"); err != nil {
		return 0, nil, err
	}
	id, err := p.groupID()
	if err != nil {
		return 0, nil, err
	}
	return p.complete(ShowMembers, &ast.ShowMembers{Group: id})
}
