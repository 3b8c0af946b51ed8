package ast

import "github.com/kalamdb/kalamdb-go/commons/ident"

// CreateGroup is CREATE GROUP [IF NOT EXISTS] ['id'] [WITH (name = 's')].
type CreateGroup struct {
	ID          ident.GroupID // "" lets the server generate an ID
	Name        string        // "" for none
	IfNotExists bool
	Open        *bool // whether anyone may join; nil if option JOIN is not given
}

// Object returns the id of the group.
func (n *CreateGroup) Object() string { return string(n.ID) }

// GroupChange identifies the action of an [AlterGroup].
type GroupChange uint8

// The actions of ALTER GROUP.
const (
	AddMember  GroupChange = iota + 1 // ADD MEMBER 'user' [ROLE r]
	SetMember                         // SET MEMBER 'user' ROLE r
	DropMember                        // DROP MEMBER 'user'
	SetGroup                          // SET (name = 's')
)

// AlterGroup is ALTER GROUP 'id' followed by one action.
type AlterGroup struct {
	ID     ident.GroupID
	Change GroupChange
	Member ident.UserID     // the affected member; "" for SetGroup
	Role   ident.MemberRole // new role, for AddMember and SetMember
	Name   *string          // new name, for SetGroup; nil keeps it
	Open   *bool            // whether anyone may join, for SetGroup; nil keeps it
	// SelfPaying is true for payer = 'group' and false for 'creator', for SetGroup; nil keeps it.
	SelfPaying *bool
}

// Object returns the id of the group.
func (n *AlterGroup) Object() string { return string(n.ID) }

// DropGroup is DROP GROUP [IF EXISTS] 'id'.
type DropGroup struct {
	ID       ident.GroupID
	IfExists bool
}

// Object returns the id of the group.
func (n *DropGroup) Object() string { return string(n.ID) }

// ShowGroups is SHOW GROUPS.
type ShowGroups struct{}

// ShowMembers is SHOW MEMBERS OF 'id'.
type ShowMembers struct{ Group ident.GroupID }

func (*CreateGroup) node() {}
func (*AlterGroup) node()  {}
func (*DropGroup) node()   {}
func (*ShowGroups) node()  {}
func (*ShowMembers) node() {}
