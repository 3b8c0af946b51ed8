package schemadiff

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/secretparam"
	"github.com/kalamdb/kalamdb-go/cli/shell"
)

// FindFlowSecrets takes the names of the flows' secrets from the statements that have built the
// schema, because a server does not list them.
func (s *Schema) FindFlowSecrets(statements []shell.Statement) {
	for _, o := range s.all(kindFlow) {
		o.secrets = make(map[string]bool)
	}
	for _, st := range statements {
		flow, name := secretparam.OfFlow(st.Text)
		if o := s.byID[parseID(kindFlow, flow)]; o != nil {
			o.secrets[name] = true
		}
	}
}

// flowSecrets sets the secrets that a flow is known to lack.
func (c *comparison) flowSecrets(old, o *object) {
	for _, name := range sortedKeys(o.secrets) {
		if old.text == "" || old.secrets != nil && !old.secrets[name] {
			c.emit(phasePrograms, o.id, "ALTER "+o.id.typed()+" SET (secret_"+name+" = ?)")
		}
	}
}

var secretUse = regexp.MustCompile(`\$\{(\w+)\}`)

// warnOfUnsetSecrets reports each ${name} in a flow for which the file sets no secret.
func (s *Schema) warnOfUnsetSecrets() {
	for _, o := range s.all(kindFlow) {
		for _, m := range secretUse.FindAllStringSubmatch(strings.ToLower(o.text), -1) {
			warning := fmt.Sprintf("%s:%d: %s is not set in this file; if it is a secret, add "+
				"ALTER FLOW %s SET (secret_%s = ?)", s.file, s.lines[o.id], m[0], o.id.path(), m[1])
			if !o.secrets[m[1]] && mentions(o.text, "http") && !slices.Contains(s.Warnings, warning) {
				s.Warnings = append(s.Warnings, warning)
			}
		}
	}
}
