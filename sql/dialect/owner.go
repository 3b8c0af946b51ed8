package dialect

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// ownerID consumes the id of a user or a group behind a word, "" where that does not stand there.
func (p *parser) ownerID(word string) (string, error) {
	if !p.accept(word) {
		return "", nil
	}
	id, err := p.userID()
	return string(id), err
}

// exportUserData reads EXPORT USER DATA [FOR 'id'].
func (p *parser) exportUserData() (Kind, Node, error) {
	p.next()
	if err := p.expect("USER", "DATA"); err != nil {
		return 0, nil, err
	}
	id, err := p.ownerID("FOR")
	if err != nil {
		return 0, nil, err
	}
	return p.complete(ExportUserData, &ast.ExportUserData{For: id})
}

// importUserData reads IMPORT USER DATA FROM 'export id' | FILE('name') [AS 'id'].
func (p *parser) importUserData() (Kind, Node, error) {
	p.next()
	if err := p.expect("USER", "DATA", "FROM"); err != nil {
		return 0, nil, err
	}
	n := &ast.ImportUserData{}
	to, file := &n.Export, p.accept("FILE")
	if file {
		to = &n.File
		if err := p.expectKind(LeftParen); err != nil {
			return 0, nil, err
		}
	}
	var err error
	if *to, err = p.text("a quoted export id or FILE('name')"); err != nil {
		return 0, nil, err
	}
	if file {
		if err := p.expectKind(RightParen); err != nil {
			return 0, nil, err
		}
	}
	if n.As, err = p.ownerID("AS"); err != nil {
		return 0, nil, err
	}
	return p.complete(ImportUserData, n)
}

// copyUser reads COPY USER 'id' TO 'id'.
func (p *parser) copyUser() (Kind, Node, error) {
	p.next()
	if err := p.expect("USER"); err != nil {
		return 0, nil, err
	}
	from, err := p.userID()
	if err != nil {
		return 0, nil, err
	}
	if err := p.expect("TO"); err != nil {
		return 0, nil, err
	}
	to, err := p.userID()
	if err != nil {
		return 0, nil, err
	}
	return p.complete(CopyUser, &ast.CopyUser{From: string(from), To: string(to)})
}

// copyFile reads the rest of COPY FILE 'id' IN ns FROM owner TO owner.
func (p *parser) copyFile() (_ Kind, _ Node, err error) {
	n := new(ast.CopyFile)
	if n.ID, err = p.text("a file id"); err != nil {
		return 0, nil, err
	}
	if err := p.expect("IN"); err != nil {
		return 0, nil, err
	}
	if n.Namespace, err = p.ownNamespace(); err != nil {
		return 0, nil, err
	}
	if n.From, err = p.userOrGroupAfter("FROM"); err != nil {
		return 0, nil, err
	}
	if n.To, err = p.userOrGroupAfter("TO"); err != nil {
		return 0, nil, err
	}
	return p.complete(CopyFile, n)
}

// userOrGroupAfter consumes a word and then USER 'id' or GROUP 'id', and returns that owner.
func (p *parser) userOrGroupAfter(word string) (ident.UserID, error) {
	if err := p.expect(word); err != nil {
		return "", err
	}
	switch {
	case p.accept(wordUser):
		return p.userID()
	case p.accept(wordGroup):
		group, err := p.groupID()
		return group.Owner(), err
	}
	return "", p.failExpected("USER or GROUP")
}

// eraseUser reads ERASE USER 'id' [WITH GROUPS].
func (p *parser) eraseUser() (Kind, Node, error) {
	p.next()
	if err := p.expect("USER"); err != nil {
		return 0, nil, err
	}
	id, err := p.userID()
	if err != nil {
		return 0, nil, err
	}
	n := &ast.EraseUser{ID: id, WithGroups: p.accept(wordWith)}
	if n.WithGroups {
		if err := p.expect("GROUPS"); err != nil {
			return 0, nil, err
		}
	}
	return p.complete(EraseUser, n)
}

// showUsage reads SHOW USAGE [FOR 'id'].
func (p *parser) showUsage() (Kind, Node, error) {
	id, err := p.ownerID("FOR")
	if err != nil {
		return 0, nil, err
	}
	return p.complete(ShowUsage, &ast.ShowUsage{For: id})
}
