package pushclient

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
	"github.com/kalamdb/kalamdb-go/internal/outbound/nativepush"
	"github.com/kalamdb/kalamdb-go/internal/testkit/pushtest"
)

const fcm, expo = nativepush.FCM, nativepush.Expo

type fixture struct {
	*pushtest.Phones
	t      *testing.T
	sender *Sender
}

// start returns a Sender for an imitation. change may alter its options.
func start(t *testing.T, change func(*NativeOptions)) *fixture {
	t.Helper()
	f := &fixture{Phones: &pushtest.Phones{ExpoToken: "secret"}, t: t}
	listener := httptest.NewServer(f)
	t.Cleanup(listener.Close)
	key, err := pushtest.ServiceAccountKey(listener.URL)
	if err != nil {
		t.Fatal(err)
	}
	o := NativeOptions{FCMKey: key, FCMURL: listener.URL + "/",
		Expo: true, ExpoToken: "secret", ExpoURL: listener.URL}
	if change != nil {
		change(&o)
	}
	if f.sender, err = NewSender(nil, nil, "", o); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.sender.Close)
	return f
}

func (f *fixture) send(p *pushtest.Phone, body, urgency string) Result {
	m := Message{Body: []byte(body), TTL: time.Hour, Urgency: urgency}
	return f.sender.Send(f.t.Context(), Target{Device: p.Device, ID: p.Token}, m, Timeout, time.Now)
}

// deliver returns what a new phone gets.
func (f *fixture) deliver(kind nativepush.Kind, body, urgency string) pushtest.Message {
	f.t.Helper()
	p := f.NewPhone(kind)
	if result := f.send(p, body, urgency); result.Outcome != Accepted || len(p.Messages()) != 1 {
		f.t.Fatalf("%s, %.100s: %+v, and %d messages", kind, body, result, len(p.Messages()))
	}
	return p.Messages()[0]
}

func TestSender_Send_bodyBecomesNotificationAndData(t *testing.T) {
	f := start(t, nil)
	for _, c := range []struct{ body, title, text, expoData, fcmData string }{
		{`{"title":"Ana","text":"é\n","id":9007199254740993,"more":{"a":[true]},"no":null}`, "Ana", "é\n",
			`{"id":9007199254740993,"more":{"a":[true]},"no":null,"text":"é\n","title":"Ana"}`,
			`{"id":"9007199254740993","more":"{\"a\":[true]}","no":"","text":"é\n","title":"Ana"}`},
		{`{"title":7,"text":null}`, "7", "", `{"text":null,"title":7}`, `{"text":"","title":"7"}`},
		{`{"from":"a","_from":"b","google.x":"c"}`, "", "", `{"_from":"b","from":"a","google.x":"c"}`,
			`{"__from":"a","_from":"b","_google.x":"c"}`},
		{"plain", "", "plain", `{"text":"plain"}`, `{"text":"plain"}`},
		{"[1]", "", "[1]", `{"text":"[1]"}`, `{"text":"[1]"}`},
		{"null", "", "null", `{"text":"null"}`, `{"text":"null"}`},
	} {
		for kind, data := range map[nativepush.Kind]string{expo: c.expoData, fcm: c.fcmData} {
			if m := f.deliver(kind, c.body, ""); m.Title != c.title || m.Text != c.text || m.Data != data {
				t.Errorf("%s, %s: got %+v", kind, c.body, m)
			}
		}
	}
}

func TestSender_Send_options(t *testing.T) {
	f := start(t, nil)
	for _, c := range []struct {
		kind                nativepush.Kind
		body, urgency, want string
	}{
		{expo, "a", "", `"ttl":3600,"priority":"default","sound":"default"}`},
		{expo, "a", "high", `"priority":"high"`},
		{expo, "a", "very-low", `"priority":"normal"}`},
		{expo, "{}", "", `"priority":"default","_contentAvailable":true}`},
		{fcm, "a", "", `"android":{"ttl":"3600s"}`},
		{fcm, "a", "", `"apns-priority":"10"},"payload":{"aps":{"sound":"default"}}`},
		{fcm, "a", "high", `"priority":"HIGH"`},
		{fcm, "a", "low", `"priority":"NORMAL"`},
		{fcm, "a", "low", `"apns-priority":"5"},"payload":{"aps":{}}`},
		{fcm, "{}", "high", `"apns-push-type":"background"},"payload":{"aps":{"content-available":1}}`},
	} {
		if m := f.deliver(c.kind, c.body, c.urgency); !strings.Contains(m.Request, c.want) {
			t.Errorf("%+v: sent %s", c, m.Request)
		}
	}
}

func TestSender_Send_longBody(t *testing.T) {
	f := start(t, nil)
	text := strings.Repeat("é", 1800)
	for _, kind := range []nativepush.Kind{fcm, expo} {
		m := f.deliver(kind, `{"title":"Ana","text":"`+text+`"}`, "")
		if m.Title != "Ana" || !strings.HasSuffix(m.Text, "éé…") || !strings.Contains(m.Data, text) {
			t.Errorf("%s: got %+v", kind, m)
		}
		got := f.send(f.NewPhone(kind), strings.Repeat("x", 3690), "")
		if got.Outcome != Refused || !strings.Contains(got.Problem, "3701 bytes on a phone") {
			t.Errorf("%s: %+v", kind, got)
		}
	}
}

func respond(status int, retryAfter, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", retryAfter)
		w.Header().Set("Location", "/token")
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

func TestSender_Send_classifiesResponses(t *testing.T) {
	f := start(t, nil)
	violation := func(field string) http.HandlerFunc {
		return respond(400, "", `{"error":{"status":"INVALID_ARGUMENT","details":[`+
			`{"fieldViolations":[{"field":"`+field+`"}]}]}}`)
	}
	ticket := func(code string) http.HandlerFunc {
		return respond(200, "", `{"data":[{"status":"error","message":"private",`+
			`"details":{"error":"`+code+`"}}]}`)
	}
	for i, c := range []struct {
		kind    nativepush.Kind
		respond http.HandlerFunc
		outcome Outcome
		wait    time.Duration
		problem string
	}{
		{fcm, pushtest.FCMError(404, "UNREGISTERED", "private"), Gone, 0, ""},
		{fcm, violation("message.token"), Gone, 0, ""},
		{fcm, violation("message.data[0].value"), Refused, 0, "400 (INVALID_ARGUMENT)"},
		{fcm, pushtest.FCMError(400, "INVALID_ARGUMENT", "private"), Refused, 0, "INVALID_ARGUMENT"},
		{fcm, respond(404, "", "private"), Refused, 0, "404"},
		{fcm, respond(307, "", ""), Refused, 0, "307"},
		{fcm, respond(200, "", "private"), Refused, 0, "200"},
		{fcm, pushtest.FCMError(403, "SENDER_ID_MISMATCH", "private"), Refused, 0, "push_fcm_key"},
		{fcm, pushtest.FCMError(401, "THIRD_PARTY_AUTH_ERROR", "private"), Refused, 0, "APNs key"},
		{fcm, pushtest.FCMError(429, "QUOTA_EXCEEDED", "private"), Deferred, time.Minute, "429"},
		{fcm, pushtest.FCMError(500, "INTERNAL", "private"), Deferred, 10 * time.Second, "500"},
		{fcm, respond(503, "2", "private"), Deferred, 2 * time.Second, "503"},
		{expo, respond(200, "", `{"data":[{"status":"ok","id":"1"}]}`), Accepted, 0, ""},
		{expo, ticket("DeviceNotRegistered"), Gone, 0, ""},
		{expo, ticket("MessageRateExceeded"), Deferred, 0, "MessageRateExceeded"},
		{expo, ticket("InvalidCredentials"), Refused, 0, "eas credentials"},
		{expo, ticket("private words"), Refused, 0, "could not deliver"},
		{expo, respond(200, "", "private"), Deferred, 0, "no valid ticket"},
		{expo, pushtest.ExpoError(400, "VALIDATION_ERROR"), Refused, 0, "VALIDATION_ERROR"},
		{expo, pushtest.ExpoError(429, "TOO_MANY_REQUESTS"), Deferred, 0, "429"},
		{expo, respond(503, "7", "private"), Deferred, 7 * time.Second, "503"},
	} {
		p := f.NewPhone(c.kind)
		p.Refuse(c.respond)
		if got := f.send(p, "a", ""); got.Outcome != c.outcome || got.RetryAfter != c.wait ||
			!strings.Contains(got.Problem, c.problem) || strings.Contains(got.Problem, "private") {
			t.Errorf("case %d: %+v", i, got)
		}
	}
}

func TestSender_Send_separatesGeneralProblems(t *testing.T) {
	f := start(t, nil)
	const busy = `{"data":{"status":"error","details":{"error":"MessageRateExceeded"}}}`
	for i, c := range []struct {
		kind    nativepush.Kind
		respond http.HandlerFunc
		general bool
	}{
		{fcm, respond(404, "", "not found"), true},
		{fcm, respond(307, "", ""), true},
		{fcm, respond(200, "", "a proxy's page"), true},
		{fcm, pushtest.FCMError(400, "INVALID_ARGUMENT", ""), false},
		{expo, respond(404, "", "not found"), true},
		{expo, respond(301, "", ""), true},
		{expo, pushtest.ExpoError(429, "TOO_MANY_REQUESTS"), true},
		{expo, pushtest.ExpoError(400, "VALIDATION_ERROR"), false},
		{expo, respond(200, "", busy), false},
	} {
		p := f.NewPhone(c.kind)
		p.Refuse(c.respond)
		if got := f.send(p, "a", ""); got.General != c.general {
			t.Errorf("case %d: %+v", i, got)
		}
	}
}

func TestSender_Send_holdEndsWhenTheClockIsSetBack(t *testing.T) {
	f := start(t, nil)
	p := f.NewPhone(expo)
	sendAt := func(ahead time.Duration) Outcome {
		return f.sender.Send(t.Context(), Target{Device: p.Device, ID: p.Token},
			Message{Body: []byte("a")}, Timeout, func() time.Time { return time.Now().Add(ahead) }).Outcome
	}
	p.Refuse(respond(503, "60", ""))
	sendAt(72 * time.Hour)
	p.Refuse(nil)
	if during, after := sendAt(72*time.Hour), sendAt(0); during != Deferred || after != Accepted {
		t.Errorf("outcome %d during the hold, and %d after the correction", during, after)
	}
}

func TestSender_Send_renewsARevokedAccessToken(t *testing.T) {
	f := start(t, nil)
	f.deliver(fcm, "a", "")
	f.RevokeAccessTokens()
	p := f.NewPhone(fcm)
	first, second := f.send(p, "b", ""), f.send(p, "b", "")
	if first.Outcome != Deferred || second.Outcome != Accepted || f.Logins() != 2 {
		t.Errorf("%+v, then %+v, with %d logins", first, second, f.Logins())
	}
}

func TestSender_Send_wrongCredentials(t *testing.T) {
	f := start(t, func(o *NativeOptions) {
		o.FCMKey, o.ExpoToken = strings.Replace(o.FCMKey, "sender@", "other@", 1), "wrong"
	})
	for kind, setting := range map[nativepush.Kind]string{fcm: "push_fcm_key", expo: "push_expo_token"} {
		got := f.send(f.NewPhone(kind), "a", "")
		if got.Outcome != Refused || !got.General || !strings.Contains(got.Problem, setting) {
			t.Errorf("%s: %+v", kind, got)
		}
	}
	if _, err := f.sender.Receipts(t.Context(), []string{"1"}); err == nil {
		t.Error("no error for receipts")
	}
}

func TestSender_Send_notDuringADrill(t *testing.T) {
	f := start(t, nil)
	defer drill.Begin()()
	for _, kind := range []nativepush.Kind{fcm, expo} {
		p := f.NewPhone(kind)
		if got := f.send(p, "a", ""); got.Outcome != Refused || len(p.Messages())+f.Logins() > 0 {
			t.Errorf("%s: %+v", kind, got)
		}
	}
}

func FuzzNewNotification(f *testing.F) {
	long := strings.Repeat(`é\"`, 450)
	for _, seed := range []string{"", "\xff", `{"from":1}`, `{"title":"` + long + `","text":"` + long + `"}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		fields := fieldsOf(body)
		if len(fcmData(fields)) != len(fields) {
			t.Error("a field is lost")
		}
		shown, err := newNotification(fields, fields)
		data := encode(fields)
		size := len(data) + len(encode(shown.Title)) + len(encode(shown.Body))
		if !json.Valid(data) || !utf8.Valid(data) || err == nil && size > maxPayloadBytes {
			t.Errorf("%d bytes: %s", size, data)
		}
	})
}
