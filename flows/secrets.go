package flows

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/outbound"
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
		if _, ok := outbound.SigningKeys(text); name == webhookSecret && !ok {
			return fault.New(fault.InvalidParameter, "secret_webhook is not valid base64; %s",
				outbound.SigningSecretAdvice)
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

// secretName is how constant text in a URL or header names a secret.
var secretName = regexp.MustCompile(`\$\{[A-Za-z0-9_]+\}`)

// nameOfSecret returns the name in a match of secretName.
func nameOfSecret(match string) string { return strings.ToLower(match[2 : len(match)-1]) }

// minRedactedInBody is the length from which a secret is removed from a successful response. A
// shorter one could be there by chance, and later steps need the response intact.
const minRedactedInBody = 8

// secretValues reads the secrets of one call, and remembers them for redact.
type secretValues struct {
	service *Service
	flow    int
	used    map[string]string
}

var errNoSecret = errStuck("the flow has no secret")

// get returns a secret that must exist.
func (v *secretValues) get(name string) (string, error) {
	text, err := v.service.secret(v.flow, name)
	if err != nil {
		return "", err
	}
	if text == "" {
		return "", fmt.Errorf("%w %s; set it with ALTER FLOW ... SET (secret_%[2]s = '...')",
			errNoSecret, name)
	}
	if v.used == nil {
		v.used = make(map[string]string)
	}
	v.used[name] = text
	return text, nil
}

// fillIn returns the value of a header with secrets in the place of ${name}.
func (v *secretValues) fillIn(header string) (string, error) {
	var failed error
	filled := secretName.ReplaceAllStringFunc(header, func(match string) string {
		text, err := v.get(nameOfSecret(match))
		failed = cmp.Or(failed, err)
		return text
	})
	return filled, failed
}

// redact replaces the call's secrets of at least minLength bytes with ${name}, since services and
// errors may quote the request.
func (v *secretValues) redact(text string, minLength int) string {
	masked, _ := v.mask(text, minLength, false)
	return masked
}

// mask is redact for a text of which more may follow; see outbound.Mask.
func (v *secretValues) mask(text string, minLength int, more bool) (masked, held string) {
	return outbound.Mask(text, v.used, minLength, more)
}
