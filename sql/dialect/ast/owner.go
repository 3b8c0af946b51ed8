package ast

import "github.com/kalamdb/kalamdb-go/commons/ident"

// ExportUserData is EXPORT USER DATA [FOR 'id'].
type ExportUserData struct {
	For string // a user or group; "" for the caller
}

// ShowExports is SHOW EXPORTS.
type ShowExports struct{}

// ImportUserData is IMPORT USER DATA FROM 'export id' | FILE('name') [AS 'id'].
type ImportUserData struct {
	Export string // export ID; "" if File is set
	File   string // name of a file attached to the request
	As     string // a user or group; "" for the caller
}

// ShowUsage is SHOW USAGE [FOR 'id'].
type ShowUsage struct {
	For string // a user or group; "" for the caller
}

// CopyUser is COPY USER 'id' TO 'id'.
type CopyUser struct {
	From, To string // users or groups
}

// CopyFile is COPY FILE 'id' IN ns FROM {USER | GROUP} 'id' TO {USER | GROUP} 'id'.
type CopyFile struct {
	ID        string
	Namespace ident.NamespaceID
	From, To  ident.UserID // owners; see ident.GroupID.Owner
}

// EraseUser is ERASE USER 'id' [WITH GROUPS]. It deliberately has no Object method, so
// that the user's ID does not appear in logs.
type EraseUser struct {
	ID         ident.UserID
	WithGroups bool
}

// Object returns the user or group whose data is exported.
func (n *ExportUserData) Object() string { return n.For }

// Object returns the user or group that receives the imported data.
func (n *ImportUserData) Object() string { return n.As }

// Object returns the user or group that receives the imported data.
func (n *CopyUser) Object() string { return n.To }

func (*ExportUserData) node() {}
func (*ShowExports) node()    {}
func (*ImportUserData) node() {}
func (*ShowUsage) node()      {}
func (*CopyUser) node()       {}
func (*CopyFile) node()       {}
func (*EraseUser) node()      {}
