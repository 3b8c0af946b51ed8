package webhook

import (
	"encoding/base64"
	"encoding/hex"
	"net/url"
	"strings"
	"testing"
	"time"
)

// The published example of Standard Webhooks.
const (
	exampleKey       = "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	exampleID        = "msg_p5jXN8AQM9LWM0D4loKWxJek"
	exampleTime      = "1614265330"
	exampleBody      = `{"test": 2432232314}`
	exampleSignature = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
)

var exampleNow = time.Unix(1614265330, 0)

type headers map[string]string

func (h headers) get(name string) string { return h[strings.ToLower(name)] }

func hexSignature(prefix, body string) string {
	return hex.EncodeToString(sign([]byte(exampleKey), prefix, []byte(body)))
}

func TestSchemes_verify(t *testing.T) {
	const body, ping = `{"ID":"other","id":"evt_1","a":"b c+d"}`, `{"zen":"z","hook_id":1}`
	standard := func(prefix, id, signature string) headers {
		return headers{prefix + "id": id, prefix + "timestamp": exampleTime, prefix + "signature": signature}
	}
	stripe := func(text string) headers { return headers{"stripe-signature": text} }
	stripeAt := func(at, body string) headers { return stripe("t=" + at + ",v1=" + hexSignature(at+".", body)) }
	github := func(body string) headers {
		return headers{"x-hub-signature-256": "sha256=" + hexSignature("", body), "x-github-event": "push"}
	}
	valid, form := hexSignature(exampleTime+".", body), "payload="+url.QueryEscape(body)
	for _, c := range []struct {
		name, scheme string
		header       headers
		body, want   string // the event's id, "ping", or a part of the error
	}{
		{"the example", "standard", standard("webhook-", exampleID, exampleSignature), exampleBody, exampleID},
		{"Svix's names", "standard", standard("svix-", exampleID, exampleSignature), exampleBody, exampleID},
		{"several signatures", "standard", standard("webhook-", exampleID, "v1,AAAA v1a,AAAA "+exampleSignature), exampleBody, exampleID},
		{"another id", "standard", standard("webhook-", "msg_2", exampleSignature), exampleBody, "does not match"},
		{"another body", "standard", standard("webhook-", exampleID, exampleSignature), exampleBody + " ", "does not match"},
		{"another version", "standard", standard("webhook-", exampleID, "v2"+exampleSignature[2:]), exampleBody, "not signed"},
		{"no id", "standard", standard("webhook-", "", exampleSignature), exampleBody, "not signed"},
		{"an old time", "standard", headers{"webhook-id": "a", "webhook-timestamp": "1", "webhook-signature": "v1," +
			base64.StdEncoding.EncodeToString(sign(mustKey(t, "standard", exampleKey), "a.1.", []byte(body)))}, body, "minutes old"},

		{"a rolled secret", "stripe", stripe("t=" + exampleTime + ",v1=zz,v1=00,v1=" + valid + ",v0=00"), body, "evt_1"},
		{"only v0", "stripe", stripe("t=" + exampleTime + ",v0=" + valid), body, "not signed"},
		{"an empty signature", "stripe", stripe("t=" + exampleTime + ",v1="), body, "does not match"},
		{"another time", "stripe", stripe("t=1614265331,v1=" + valid), body, "does not match"},
		{"another body", "stripe", stripeAt(exampleTime, body), body + "\n", "does not match"},
		{"300 seconds old", "stripe", stripeAt("1614265030", body), body, "evt_1"},
		{"301 seconds old", "stripe", stripeAt("1614265029", body), body, "minutes old"},
		{"301 seconds ahead", "stripe", stripeAt("1614265631", body), body, "in the future"},
		{"the largest time", "stripe", stripeAt("9223372036854775807", body), body, "in the future"},
		{"no id", "stripe", stripeAt(exampleTime, `{"id":7}`), `{"id":7}`, "has no id"},

		{"JSON", "github", github(body), body, body},
		{"a form", "github", github(form), form, body},
		{"a ping under another name", "github", github(ping), ping, "ping"},
		{"an event that is called a ping", "github", headers{"x-github-event": "ping",
			"x-hub-signature-256": "sha256=" + hexSignature("", body)}, body, body},
		{"another body", "github", github(body), form, "does not match"},
		{"only SHA-1", "github", headers{"x-hub-signature": "sha1=00"}, body, "not signed"},
		{"invalid UTF-8", "github", github("\"\xff\""), "\"\xff\"", "not valid JSON"},
	} {
		e, err := schemes[c.scheme].verify(mustKey(t, c.scheme, exampleKey),
			Request{Header: c.header.get, Body: []byte(c.body)}, exampleNow)
		if e.isPing {
			e.id = "ping"
		}
		if err == nil && e.id != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, %s: got %q and %v, want %q", c.scheme, c.name, e.id, err, c.want)
		}
	}
}

func mustKey(t testing.TB, scheme, secret string) []byte {
	t.Helper()
	key, err := signingKey(scheme, secret)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestSign_matchesGitHubsExample(t *testing.T) {
	const want = "757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"
	key := mustKey(t, "github", "It's a Secret to Everybody")
	if got := hex.EncodeToString(sign(key, "", []byte("Hello, World!"))); got != want {
		t.Errorf("the signature is %s", got)
	}
}

func TestSigningKey(t *testing.T) {
	for _, secret := range []string{"whsec_a2V5cw==", "a2V5cw==", "whsec_a2V5cw"} {
		if key := mustKey(t, "standard", secret); string(key) != "keys" {
			t.Errorf("the key of %s is %q", secret, key)
		}
	}
	if key := mustKey(t, "stripe", "whsec_a2V5cw"); string(key) != "whsec_a2V5cw" {
		t.Errorf("Stripe's key is %q", key)
	}
	for _, secret := range []string{"", "whsec_", "not base64", strings.Repeat("A", maxSecret+4)} {
		if _, err := signingKey("standard", secret); err == nil {
			t.Errorf("the secret %.20q is accepted", secret)
		}
	}
}

// FuzzSchemes checks that headers alone can't sign a body, and that a signed one gives JSON or an error.
func FuzzSchemes(f *testing.F) {
	f.Add("t=1614265330,v1=00,v1", `{"id":"a"}`)
	f.Add("sha256=", "payload=%7B%7D")
	f.Add("v1, v1,==", "payload=%zz")
	f.Fuzz(func(t *testing.T, header, body string) {
		for name, s := range schemes {
			forged := Request{Header: func(string) string { return header }, Body: []byte(body)}
			if _, err := s.verify([]byte("a key that signs nothing"), forged, exampleNow); err == nil {
				t.Errorf("%s accepts the header", name)
			}
			signed := headers{"x-hub-signature-256": "sha256=" + hexSignature("", body),
				"stripe-signature": "t=" + exampleTime + ",v1=" + hexSignature(exampleTime+".", body)}
			e, err := s.verify([]byte(exampleKey), Request{Header: signed.get, Body: []byte(body)}, exampleNow)
			if err == nil && (e.id == "" || !isJSON(e.body)) {
				t.Errorf("%s gives the event %q with the body %q", name, e.id, e.body)
			}
		}
	})
}
