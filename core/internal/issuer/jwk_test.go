// These tests are inside the package, so that they need no request for each input.
package issuer

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
)

func FuzzParseKeys(f *testing.F) {
	for _, algorithm := range []string{"RS256", "PS384", "ES256", "ES512", "EdDSA"} {
		document, err := json.Marshal(issuertest.Object{"keys": []any{issuertest.NewKey("k", algorithm).JWK(), nil, 1}})
		if err != nil {
			f.Fatal(err)
		}
		f.Add(document)
	}
	f.Fuzz(func(t *testing.T, document []byte) {
		keys, _, _ := parseKeys(document)
		for _, key := range keys {
			usable := false
			for _, s := range schemes {
				usable = usable || key.supports(s)
				if key.supports(s) && s.method.Verify("text", []byte("not a signature"), key.public) == nil {
					t.Errorf("key %q accepts anything", key.id)
				}
			}
			if !key.equal(key) || !usable {
				t.Errorf("key %q is unusable", key.id)
			}
		}
	})
}

func TestFetcher_RemoteProviderCannotReferToPlainHTTP(t *testing.T) {
	t.Parallel()
	next, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/keys", nil) // never sent
	if err != nil {
		t.Fatal(err)
	}
	if newFetcher(&Config{Issuer: "https://idp.example"}).checkRedirect(next, nil) == nil {
		t.Error("a remote provider may redirect to plain http")
	}
	if err := newFetcher(&Config{Issuer: "http://localhost"}).checkRedirect(next, nil); err != nil {
		t.Error(err)
	}
}
