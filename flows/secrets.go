package flows

import (
	"fmt"
	"maps"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/webhook"
)

// webhookSecret is the name of the secret that signs the calls of a flow, in place of
// Options.Secret.
const webhookSecret = "webhook"

// seal keeps secrets in a flow; an empty one is forgotten.
func (s *Service) seal(f *Flow, secrets map[string]string) error {
	if len(secrets) == 0 {
		return nil
	}
	kept := maps.Clone(f.Secrets)
	if kept == nil {
		kept = make(map[string][]byte)
	}
	for name, text := range secrets {
		if text == "" {
			delete(kept, name)
			continue
		}
		if _, ok := webhook.Key(text); name == webhookSecret && !ok {
			return fault.New(fault.InvalidParameter, "secret_webhook is not valid base64; %s",
				webhook.Advice)
		}
		sealed, err := s.Seal(text, f.labelOf(name))
		if err != nil {
			return err
		}
		kept[name] = sealed
	}
	f.Secrets = kept
	return nil
}

// labelOf returns what a secret is bound to: another flow can't open it.
func (f *Flow) labelOf(name string) string { return "flow:" + f.FullName() + "/" + name }

// secret returns a secret of a flow, "" for one that it has not.
func (s *Service) secret(id int, name string) (string, error) {
	f := s.flow(id)
	if f == nil || f.Secrets[name] == nil {
		return "", nil
	}
	text, err := s.Unseal(f.Secrets[name], f.labelOf(name))
	if err != nil {
		return "", fault.New(fault.InvalidParameter, "secret %s was encrypted with a different "+
			"storage.credentials_key; set it again with ALTER FLOW %s SET (secret_%[1]s = '...')",
			name,
			f.FullName())
	}
	return text, nil
}

// secretName is how a header names a secret.
var secretName = regexp.MustCompile(`\$\{[A-Za-z0-9_]+\}`)

// fillIn returns the value of a header with secrets in the place of ${name}.
func (s *Service) fillIn(id int, header string) (string, error) {
	var failed error
	filled := secretName.ReplaceAllStringFunc(header, func(name string) string {
		name = strings.ToLower(name[2 : len(name)-1])
		text, err := s.secret(id, name)
		if err == nil &&
			text == "" {
			err = errStuck{fmt.Sprintf("the flow has no secret %s; set it with ALTER FLOW ... "+
				"SET (secret_%[1]s = '...')", name)}
		}
		if err != nil {
			failed = err
		}
		return text
	})
	return filled, failed
}
