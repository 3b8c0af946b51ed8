// Package secretparam keeps the secrets of models, webhooks and flows out of SQL files. A file has
// a parameter in the secret's place, and an environment variable has its value.
package secretparam

import (
	"crypto/rand"
	"encoding/base64"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

var (
	mentionsSecret = regexp.MustCompile(`(?is)^(?:create|alter)\b.*\bsecret`)
	// secretClause matches the words of a statement, joined by NUL.
	secretClause = regexp.MustCompile(strings.ReplaceAll(`(?s)^(?:create|alter) (?:or replace )?`+
		`(model|webhook) (?:if not exists )?'?(\w+)'? (?:verify [^ ]+|.*? [(,]) secret (?:= )?([^ ]+)`,
		" ", `\x00`))
	flowClause = regexp.MustCompile(
		`^alter flow (\w+) \. (\w+) set \( secret_(\w+) = (\?|\$1|'[^']+') \)(?: ;)?$`)
)

// OfFlow returns the flow and the secret's name in ALTER FLOW ns.f SET (secret_name = ?). For other
// statements, they are empty.
func OfFlow(sql string) (flow, name string) {
	if m := flowClause.FindStringSubmatch(strings.Join(sqltext.Words(sql), " ")); m != nil {
		return m[1] + "." + m[2], m[3]
	}
	return "", ""
}

// Find returns the variable for the secret in a statement, such as KALAM_MODEL_CHAT_SECRET, or ""
// if it sets none. literal is true if the statement has the value instead of a parameter.
func Find(sql string) (variable string, literal bool) {
	if !mentionsSecret.MatchString(sql) {
		return "", false
	}
	words := sqltext.Words(sql)
	if m := flowClause.FindStringSubmatch(strings.Join(words, " ")); m != nil {
		return strings.ToUpper("kalam_flow_" + m[1] + "_" + m[2] + "_secret_" + m[3]), m[4][0] == '\''
	}
	m := secretClause.FindStringSubmatch(strings.Join(words, "\x00"))
	if m == nil || m[3] == "''" {
		return "", false
	}
	return strings.ToUpper("kalam_" + m[1] + "_" + m[2] + "_secret"), m[3] != "?" && m[3] != "$1"
}

// Params returns the parameters to send with a statement. Most statements have none.
func Params(sql string, getenv func(string) string) ([]any, error) {
	variable, literal := Find(sql)
	if variable == "" || literal {
		return nil, nil
	}
	if value := getenv(variable); value != "" {
		return []any{value}, nil
	}
	return nil, fault.New(fault.InvalidParameter,
		"the statement needs a secret; set the environment variable %s", variable)
}

// Random replaces the environment for a temporary server. Every kind of webhook accepts its values.
func Random(string) string {
	return "whsec_" + base64.StdEncoding.EncodeToString([]byte(rand.Text()))
}
