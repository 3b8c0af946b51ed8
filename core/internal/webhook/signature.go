package webhook

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// tolerance is how far a signed time may be from this node's, in either direction.
const tolerance = 5 * time.Minute

const maxSecret = 1024 // bytes

// Request is what a sender has posted.
type Request struct {
	Header func(name string) string // "" for a missing one
	Body   []byte
	Remote string // the sender's address
}

// event is the content of a request with a valid signature.
type event struct {
	id     string
	body   []byte // JSON
	isPing bool
	// reference is how the sender lists the event. It is only for messages, and may be unsigned.
	reference string
}

var opaqueID = regexp.MustCompile(`^[\w-]{1,100}$`)

// name identifies the event in SHOW WEBHOOKS and the log. No erasure reaches the log, so a
// reference that could be an address or a text is replaced by the hash of the id.
func (e event) name(idHash string) string {
	if opaqueID.MatchString(e.reference) {
		return "event " + e.reference
	}
	return "the event with id_hash " + idHash
}

// scheme is a way of signing requests. Each uses HMAC-SHA256. Its errors go to a stranger and to
// the log, so they quote nothing from the request.
type scheme struct {
	decodeKey func(secret string) ([]byte, error) // nil if the secret itself is the key
	verify    func(key []byte, r Request, now time.Time) (event, error)
}

var schemes = map[string]scheme{
	"stripe":   {verify: verifyStripe},
	"github":   {verify: verifyGitHub},
	"standard": {verify: verifyStandard, decodeKey: decodeStandardKey},
}

// signingKey returns the key that a secret stands for in a scheme.
func signingKey(name, secret string) ([]byte, error) {
	s, ok := schemes[name]
	switch {
	case !ok:
		return nil, fault.New(fault.Unsupported, "this release does not support VERIFY %s", name)
	case secret == "" || len(secret) > maxSecret:
		return nil, fault.New(fault.InvalidParameter, "the secret must have 1 to %d bytes; copy it "+
			"from the sender's settings", maxSecret)
	case s.decodeKey != nil:
		return s.decodeKey(secret)
	}
	return []byte(secret), nil
}

var stripeAPIKey = regexp.MustCompile(`^[srp]k_`)

// checkNewSecret refuses mistakes in copying a secret, which nobody could see once it is stored.
func checkNewSecret(verify, secret string) error {
	isInvisible := func(r rune) bool { return unicode.In(r, unicode.White_Space, unicode.C) }
	switch {
	case strings.TrimFunc(secret, isInvisible) != secret:
		return fault.New(fault.InvalidParameter, "the secret starts or ends with a space, a line "+
			"break or another invisible character; remove it")
	case verify == "stripe" && stripeAPIKey.MatchString(secret):
		return fault.New(fault.InvalidParameter, "the secret is a Stripe API key; use the signing "+
			"secret of the webhook endpoint, which starts with whsec_")
	}
	return nil
}

// SecretWarning returns why an accepted secret is probably the wrong one, or "".
func SecretWarning(verify, secret string) string {
	if verify != "stripe" || strings.HasPrefix(secret, "whsec_") {
		return ""
	}
	return "the secret does not start with whsec_, as Stripe's signing secrets do; if deliveries " +
		"are refused, replace it with the whole signing secret of the endpoint"
}

func decodeStandardKey(secret string) ([]byte, error) {
	text := strings.TrimRight(strings.TrimPrefix(secret, "whsec_"), "=")
	key, err := base64.RawStdEncoding.DecodeString(text)
	if err != nil || len(key) == 0 {
		return nil, fault.New(fault.InvalidParameter, "the secret of VERIFY standard must be base64, "+
			"with or without whsec_ before it; if the sender shows plain text, encode that")
	}
	return key, nil
}

// verifyStripe checks Stripe-Signature: t=seconds,v1=hex,v1=hex. There are several v1 while a
// secret is being rolled. Other versions are ignored, so that nobody can choose a weaker one.
func verifyStripe(key []byte, r Request, now time.Time) (event, error) {
	var timestamp string
	var signatures []string
	for item := range strings.SplitSeq(r.Header("Stripe-Signature"), ",") {
		switch name, text, _ := strings.Cut(strings.TrimSpace(item), "="); name {
		case "t":
			timestamp = text
		case "v1":
			signatures = append(signatures, text)
		}
	}
	if timestamp == "" || signatures == nil {
		return event{}, missingHeader("a Stripe-Signature header with t and v1")
	}
	if !matchesAny(sign(key, timestamp+".", r.Body), signatures, hex.DecodeString) {
		return event{}, errSignature
	}
	if err := checkTime(timestamp, now); err != nil {
		return event{}, err
	}
	if !isJSON(r.Body) {
		return event{}, errNotJSON
	}
	e := event{body: r.Body}
	if json.Unmarshal(members(r.Body)["id"], &e.id) != nil || e.id == "" {
		return event{}, fault.New(fault.MalformedRequest,
			"the body has no id; send a Stripe event, whose member id is a string")
	}
	e.reference = e.id
	return e, nil
}

// verifyGitHub checks X-Hub-Signature-256: sha256=hex. Only the body is signed, so it alone decides
// the encoding and the event's id: a replay can change every header.
func verifyGitHub(key []byte, r Request, _ time.Time) (event, error) {
	signature, ok := strings.CutPrefix(r.Header("X-Hub-Signature-256"), "sha256=")
	if !ok {
		return event{}, missingHeader("an X-Hub-Signature-256 header that starts with sha256=")
	}
	if !matchesAny(sign(key, "", r.Body), []string{signature}, hex.DecodeString) {
		return event{}, errSignature
	}
	body := r.Body
	if !isJSON(body) {
		form, err := url.ParseQuery(string(body))
		if body = []byte(form.Get("payload")); err != nil || !isJSON(body) {
			return event{}, errNotJSON
		}
	}
	top := members(body)
	isPing := top["zen"] != nil && (top["hook_id"] != nil || r.Header("X-GitHub-Event") == "ping")
	return event{id: string(body), body: body, isPing: isPing,
		reference: r.Header("X-GitHub-Delivery")}, nil
}

// verifyStandard checks the headers of Standard Webhooks, or the same under Svix's names. The
// signature header lists "v1,base64" with spaces between.
func verifyStandard(key []byte, r Request, now time.Time) (event, error) {
	header := func(name string) string {
		return cmp.Or(r.Header("webhook-"+name), r.Header("svix-"+name))
	}
	id, timestamp := header("id"), header("timestamp")
	var signatures []string
	for item := range strings.FieldsSeq(header("signature")) {
		if text, ok := strings.CutPrefix(item, "v1,"); ok {
			signatures = append(signatures, strings.TrimSuffix(text, ","))
		}
	}
	if id == "" || timestamp == "" || signatures == nil {
		return event{}, missingHeader(
			"the headers webhook-id, webhook-timestamp and webhook-signature with a v1 signature")
	}
	want := sign(key, id+"."+timestamp+".", r.Body)
	if !matchesAny(want, signatures, base64.StdEncoding.DecodeString) {
		return event{}, errSignature
	}
	if err := checkTime(timestamp, now); err != nil {
		return event{}, err
	}
	if !isJSON(r.Body) {
		return event{}, errNotJSON
	}
	return event{id: id, body: r.Body, reference: id}, nil
}

var (
	errSignature = fault.New(fault.InvalidCredentials, "the signature does not match; check that "+
		"the sender has the webhook's secret, and that no proxy changes the body")
	errNotJSON = fault.New(fault.MalformedRequest, "the body is not valid JSON in UTF-8")
)

func missingHeader(description string) error {
	return fault.New(fault.InvalidCredentials, "the request is not signed; it needs %s", description)
}

func sign(key []byte, prefix string, body []byte) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(prefix))
	mac.Write(body)
	return mac.Sum(nil)
}

// matchesAny compares each encoded signature with want in constant time.
func matchesAny(want []byte, signatures []string, decode func(string) ([]byte, error)) bool {
	for _, text := range signatures {
		if got, err := decode(text); err == nil && hmac.Equal(got, want) {
			return true
		}
	}
	return false
}

func checkTime(timestamp string, now time.Time) error {
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	limit := int64(tolerance / time.Second)
	problem := ""
	switch {
	case err != nil:
		problem = "is not a number of seconds"
	case seconds < now.Unix()-limit:
		problem = "is more than 5 minutes old"
	case seconds > now.Unix()+limit:
		problem = "is more than 5 minutes in the future"
	default:
		return nil
	}
	return fault.New(fault.InvalidCredentials, "the timestamp of the signature %s; sign the event "+
		"again, and check the clocks of the sender and the server", problem)
}

func isJSON(body []byte) bool { return json.Valid(body) && utf8.Valid(body) }

// members returns the members of a JSON object, and none for any other value.
func members(body []byte) map[string]json.RawMessage {
	var top map[string]json.RawMessage
	if json.Unmarshal(body, &top) != nil {
		return nil
	}
	return top
}
