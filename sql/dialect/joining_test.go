package dialect_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

func TestParse_joining(t *testing.T) {
	token := principal.NewInvitationToken("g")
	for sql, want := range map[string]dialect.Node{
		"create invite for group g": &ast.CreateInvite{Group: "g", Role: ident.Writer},
		"CREATE INVITE FOR GROUP 'g' ROLE reader WITH (expires = '2d', uses = '1', user = 'ben')": &ast.CreateInvite{
			Group: "g", Role: ident.Reader, Expires: 48 * time.Hour, Uses: 1, User: "ben"},
		"JOIN GROUP BY INVITE '" + token + "'":              &ast.JoinByInvite{Token: token, Group: "g"},
		"DROP INVITE IF EXISTS 'x'":                         &ast.DropInvite{Token: "x", IfExists: true},
		"JOIN GROUP by":                                     &ast.JoinGroup{Group: "by"},
		"OPEN DIRECT GROUP WITH 'ben'":                      &ast.OpenDirectGroup{User: "ben"},
		"UNBLOCK USER ben":                                  &ast.BlockUser{User: "ben", Unblock: true},
		"CREATE GROUP WITH (join = 'OPEN')":                 &ast.CreateGroup{Open: new(true)},
		"ALTER GROUP 'g' SET (join = 'invite')":             &ast.AlterGroup{ID: "g", Change: ast.SetGroup, Open: new(false)},
		"ALTER GROUP 'g' SET (name = 'n', join = 'closed')": &ast.AlterGroup{ID: "g", Change: ast.SetGroup, Name: new("n"), Open: new(false)},
	} {
		if got := mustParse(t, sql).Node; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", sql, got, want)
		}
	}
	for sql, want := range map[string]string{
		"CREATE INVITE FOR GROUP 'g' WITH (uses = 0)":               "positive integer",
		"CREATE INVITE FOR GROUP 'g' WITH (uses = 1e30)":            "positive integer",
		"CREATE INVITE FOR GROUP 'g' WITH (expires = '-1h')":        "duration",
		"CREATE INVITE FOR GROUP 'g' WITH (user = '')":              "is empty",
		"CREATE INVITE FOR GROUP 'g' WITH (uses = 2, user = 'ben')": "only once",
		"CREATE INVITE FOR GROUP 'g' WITH (role = 'admin')":         "EXPIRES, USES and USER",
		"CREATE INVITE FOR GROUP 'g' ROLE owner":                    "reader, writer or admin",
		"ALTER GROUP 'g' SET (join = 'direct')":                     "'open' or 'invite'",
		`JOIN GROUP BY INVITE "` + token + `"`:                      "single quotes",
		"OPEN DIRECT GROUP 'ben'":                                   "WITH",
		"BLOCK 'ben'":                                               "USER",
	} {
		_, err := dialect.Parse(sql, dialect.Limits{})
		if err == nil || !strings.Contains(fault.From(err).Message, want) || strings.Contains(err.Error(), token) {
			t.Errorf("%s: got %v, want an error with %q", sql, err, want)
		}
	}
}
