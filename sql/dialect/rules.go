package dialect

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// tableGrant parses GRANT privilege, ... ON t TO grantee, ... and the corresponding REVOKE.
func (p *parser) tableGrant() (_ Kind, _ Node, err error) {
	kind, preposition := Revoke, "FROM"
	if p.next().Is(p.src, "GRANT") {
		kind, preposition = Grant, "TO"
	}
	set := &ddl.SetGrants{Allow: kind == Grant}
	n := &ast.ChangeRules{Action: set}
	if set.Privileges, err = p.columnPrivileges(); err != nil {
		return 0, nil, err
	}
	if n.TableRef, err = p.onTable(true); err != nil {
		return 0, nil, err
	}
	if err := p.expect(preposition); err != nil {
		return 0, nil, err
	}
	if set.Grantees, err = p.tableGrantees(); err != nil {
		return 0, nil, err
	}
	if p.is("WITH") {
		return 0, nil, p.unsupported("WITH GRANT OPTION is not supported; only a service or dba " +
			"can change grants")
	}
	return p.complete(kind, n)
}

func (p *parser) columnPrivileges() (list []ddl.ColumnPrivilege, err error) {
	if p.accept("ALL") {
		p.accept("PRIVILEGES")
		for _, privilege := range ddl.Privileges() {
			list = append(list, ddl.ColumnPrivilege{Privilege: privilege})
		}
		return list, nil
	}
	for more := true; more; more = p.acceptKind(Comma) {
		one := ddl.ColumnPrivilege{Privilege: ddl.Privilege(p.word())}
		if !slices.Contains(ddl.Privileges(), one.Privilege) {
			return nil, p.failExpected("SELECT, INSERT, UPDATE, DELETE or ALL")
		}
		if p.next(); p.peek().Kind == LeftParen {
			if one.Columns, err = p.privilegeColumns(one.Privilege); err != nil {
				return nil, err
			}
		}
		list = append(list, one)
	}
	return list, nil
}

func (p *parser) privilegeColumns(privilege ddl.Privilege) (names []string, err error) {
	switch privilege {
	case ddl.SelectPrivilege:
		return nil, p.unsupported("SELECT on single columns is not supported; move the hidden " +
			"columns to their own table, and revoke SELECT on that")
	case ddl.DeletePrivilege:
		return nil, p.fail(fault.InvalidSQL, "DELETE applies to whole rows; remove the columns")
	}
	p.next()
	for more := true; more; more = p.acceptKind(Comma) {
		name, err := p.existingColumn()
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, p.expectKind(RightParen)
}

// onTable consumes ON [TABLE] [ns.]t.
func (p *parser) onTable(own bool) (ast.TableRef, error) {
	if err := p.expect("ON"); err != nil {
		return ast.TableRef{}, err
	}
	p.accept("TABLE")
	for _, i := range []int{p.i, p.i + 2} {
		if i < len(p.toks) && p.toks[i].Text(p.src) == "*" {
			return ast.TableRef{}, p.unsupported("GRANT, REVOKE and policies apply to one table at " +
				"a time; replace * with the name of a table")
		}
	}
	return p.table(own)
}

func (p *parser) tableGrantees() (list []ddl.Grantee, err error) {
	for more := true; more; more = p.acceptKind(Comma) {
		var name string
		switch t := p.peek(); t.Kind {
		case String:
			name = UnquoteString(t.Text(p.src))
		case Identifier, QuotedIdentifier:
			name = t.Name(p.src)
		default:
			return nil, p.failExpected("user, reader, writer or admin")
		}
		g := ddl.Grantee(strings.ToLower(name))
		if !slices.Contains(ddl.Grantees(), g) {
			return nil, p.unsupported("%q is not a grantee; use user for users in their own rows, "+
				"or reader, writer or admin for the members of groups", fault.Excerpt(name, maxExcerpt))
		}
		if p.next(); !slices.Contains(list, g) {
			list = append(list, g)
		}
	}
	return list, nil
}

// createPolicy parses the rest of CREATE [OR REPLACE] POLICY.
func (p *parser) createPolicy(replace bool) (_ Kind, _ Node, err error) {
	add := &ddl.AddPolicy{Replace: replace, IfNotExists: !replace && p.ifNotExists()}
	n, policy := &ast.ChangeRules{Action: add}, &add.Policy
	if policy.Name, err = p.policyName(); err != nil {
		return 0, nil, err
	}
	if n.TableRef, err = p.onTable(true); err != nil {
		return 0, nil, err
	}
	if policy.For, err = p.policyEvents(); err != nil {
		return 0, nil, err
	}
	if policy.To = ddl.Grantees(); p.accept("TO") {
		if policy.To, err = p.tableGrantees(); err != nil {
			return 0, nil, err
		}
	}
	if policy.Expr, err = p.policyCondition(); err != nil {
		return 0, nil, err
	}
	return p.complete(CreatePolicy, n)
}

func (p *parser) policyName() (string, error) {
	name, err := p.name("a policy name")
	if err != nil {
		return "", err
	}
	if !ident.IsPlainName(name) || name[0] == '_' {
		return "", p.at(p.i-1, fault.New(fault.InvalidParameter, "%q is not a valid policy name; "+
			"start with a letter, and use only letters, digits and underscores",
			fault.Excerpt(name, maxExcerpt)))
	}
	return strings.ToLower(name), nil
}

func (p *parser) policyEvents() (list []ddl.Privilege, err error) {
	writes := ddl.Privileges()[1:]
	if !p.accept("FOR") || p.accept("ALL") {
		return writes, nil
	}
	for more := true; more; more = p.acceptKind(Comma) {
		event := ddl.Privilege(p.word())
		switch {
		case event == ddl.SelectPrivilege:
			return nil, p.unsupported("policies apply only to writes; to hide rows, put them in " +
				"their own table or group, and use REVOKE SELECT")
		case !slices.Contains(writes, event):
			return nil, p.failExpected("INSERT, UPDATE, DELETE or ALL")
		}
		if p.next(); !slices.Contains(list, event) {
			list = append(list, event)
		}
	}
	return list, nil
}

// policyCondition consumes [WITH] CHECK (condition), and returns the condition without comments.
func (p *parser) policyCondition() (string, error) {
	if p.is("USING") {
		return "", p.unsupported("USING is not supported; write CHECK (condition), in which OLD is " +
			"the stored row and NEW the written one")
	}
	p.accept("WITH")
	if err := p.expect("CHECK"); err != nil {
		return "", err
	}
	if err := p.expectKind(LeftParen); err != nil {
		return "", err
	}
	var text strings.Builder
	for first, end := p.i, matching(p.toks, p.i-1); p.i < end; p.i++ {
		t := p.peek()
		if t.Kind == Parameter || t.Kind == Variable {
			return "", p.unsupported("%s is not allowed in a policy; use a literal value",
				fault.Excerpt(t.Text(p.src), maxExcerpt))
		}
		if p.i > first && t.Start > p.toks[p.i-1].End {
			text.WriteByte(' ')
		}
		text.WriteString(t.Text(p.src))
	}
	if text.Len() == 0 {
		return "", p.failExpected("a condition")
	}
	return text.String(), p.expectKind(RightParen)
}

// dropPolicy parses the rest of DROP POLICY.
func (p *parser) dropPolicy() (_ Kind, _ Node, err error) {
	drop := &ddl.DropPolicy{IfExists: p.ifExists()}
	n := &ast.ChangeRules{Action: drop}
	if drop.Name, err = p.policyName(); err != nil {
		return 0, nil, err
	}
	if n.TableRef, err = p.onTable(true); err != nil {
		return 0, nil, err
	}
	return p.complete(DropPolicy, n)
}

// showRules parses the rest of SHOW GRANTS or SHOW POLICIES.
func (p *parser) showRules(kind Kind) (_ Kind, _ Node, err error) {
	n := &ast.ShowRules{}
	if p.is("FOR") {
		return 0, nil, p.unsupported("%s FOR is not supported, because rules apply to roles and "+
			"not to single users; use %[1]s ON a table", kind)
	}
	if p.is("ON") {
		if n.TableRef, err = p.onTable(false); err != nil {
			return 0, nil, err
		}
	}
	return p.complete(kind, n)
}
