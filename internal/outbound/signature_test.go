package outbound_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound"
)

func TestSigningKey(t *testing.T) {
	const key = "\xfb\xff\xfe\x01"
	for _, secret := range []string{"whsec_+//+AQ==", "whsec_+//+AQ", "+//+AQ==", "+//+AQ", "whsec_+//+AQ==\n"} {
		if got, ok := outbound.SigningKey(secret); !ok || string(got) != key {
			t.Errorf("Key(%q) = %q, %t; want %q", secret, got, ok, key)
		}
	}
	for _, secret := range []string{"", "whsec_", "whsec_==", "whsec_-__-AQ", "a pass phrase", "whsec_AAAAA", "WHSEC_AAAA", "AA==AA=="} {
		if got, ok := outbound.SigningKey(secret); ok {
			t.Errorf("Key(%q) = %q, want a refusal", secret, got)
		}
	}
}

func TestSigningKeys(t *testing.T) {
	for secrets, want := range map[string]int{
		"YQ": 1, "whsec_YQ== whsec_Yg==": 2, "whsec_YQ,whsec_Yg": 2, "whsec_YQ, whsec_Yg\n": 2,
		"": 0, "not base64": 0, "whsec_YQ Yg": 0, "whsec_YQ whsec_": 0, "whsec_YQ whsec_Yg whsec_Yw": 0,
	} {
		if keys, ok := outbound.SigningKeys(secrets); len(keys) != want || ok != (want > 0) {
			t.Errorf("Keys(%q) = %q, %t; want %d keys", secrets, keys, ok, want)
		}
	}
}
