package webpush_test

import (
	"math"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/outbound/webpush"
)

const (
	endpoint = "https://push.example.com/w/?token=a%2Bb"
	p256dh   = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"
	auth     = "BTBZMqHH6r4Tts7J_aSIgg"
)

func subscription(endpoint, p256dh, auth string, expires float64) webpush.Subscription {
	s := webpush.Subscription{Endpoint: endpoint, ExpirationTime: expires}
	s.Keys.P256dh, s.Keys.Auth = p256dh, auth
	return s
}

func TestSubscription_Normalize(t *testing.T) {
	standard := strings.NewReplacer("-", "+", "_", "/")
	s := subscription(endpoint, standard.Replace(p256dh)+"=", standard.Replace(auth)+"==", 0)
	if err := s.Normalize(); err != nil || s != subscription(endpoint, p256dh, auth, 0) {
		t.Errorf("got %+v, %v", s, err)
	}
	for name, s := range map[string]webpush.Subscription{
		"a long URL":            subscription(endpoint+strings.Repeat("x", 2048), p256dh, auth, 0),
		"another scheme":        subscription("ftp://push.example.com/a", p256dh, auth, 0),
		"no host":               subscription("https://:443/a", p256dh, auth, 0),
		"a user":                subscription("https://a@push.example.com/a", p256dh, auth, 0),
		"a space":               subscription(endpoint+" a", p256dh, auth, 0),
		"a point off the curve": subscription(endpoint, "BD"+p256dh[2:], auth, 0),
		"no key":                subscription(endpoint, "", auth, 0),
		"a short secret":        subscription(endpoint, p256dh, auth[:20], 0),
		"a negative time":       subscription(endpoint, p256dh, auth, -1),
		"a huge time":           subscription(endpoint, p256dh, auth, math.MaxFloat64),
	} {
		if err := s.Normalize(); !fault.Is(err, fault.InvalidParameter) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func FuzzSubscription_Normalize(f *testing.F) {
	f.Add(endpoint, p256dh, auth, 1.8e12)
	f.Add("http://[::1%25a]:1", "=", "\n", 0.5)
	f.Fuzz(func(t *testing.T, endpoint, p256dh, auth string, expires float64) {
		s := subscription(endpoint, p256dh, auth, expires)
		if s.Normalize() != nil {
			return
		}
		again := s
		if _, err := s.Expires().MarshalJSON(); err != nil || again.Normalize() != nil ||
			again != s || s.Host() == "" {
			t.Errorf("accepted %+v", s)
		}
	})
}

func TestValidContact(t *testing.T) {
	for text, want := range map[string]bool{
		"ops@example.com": true, "mailto:ops@example.com": true, "https://example.com/contact": true,
		"": false, "mailto: ops@example.com": false, "mailto:<ops@example.com>": false,
		"mailto:mailto:ops@example.com": false, "ops@localhost": false, "https://localhost": false,
		"http://example.com": false,
	} {
		if webpush.ValidContact(text) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}
