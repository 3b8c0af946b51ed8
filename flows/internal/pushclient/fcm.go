package pushclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The waits that FCM's guide asks for if a response has no Retry-After.
const (
	fcmQuotaWait = time.Minute
	fcmRetryWait = 10 * time.Second
)

// fcmClient sends through the HTTP v1 API of Firebase Cloud Messaging.
type fcmClient struct {
	transport http.RoundTripper
	url       string // of the project's method messages:send
	login     *googleLogin
}

type object = map[string]any

func (c *fcmClient) send(ctx context.Context, token string, m Message) (Result, error) {
	message, err := fcmMessage(token, m)
	if err != nil {
		return Result{Outcome: Refused, Problem: err.Error(), General: true}, nil
	}
	access, failure, err := c.login.accessToken(ctx)
	if access == "" {
		return failure, err
	}
	var body struct {
		Name  string
		Error fcmError
	}
	res, err := post(ctx, c.transport, request{url: c.url, contentType: "application/json",
		bearer: access, body: encode(object{"message": message})}, &body)
	switch {
	case err != nil:
		return Result{}, err
	case res.status == http.StatusOK && body.Name != "":
		return Result{Outcome: Accepted}, nil
	case body.Error.isAboutAccessToken(res):
		c.login.discard(access)
	}
	return body.Error.result(res), nil
}

// fcmMessage has options for each platform, since a token does not reveal its own.
func fcmMessage(token string, m Message) (object, error) {
	fields := fieldsOf(m.Body)
	data := fcmData(fields)
	shown, err := newNotification(fields, data)
	if err != nil {
		return nil, err
	}
	ttl := strconv.Itoa(int(m.TTL / time.Second))
	android, aps := object{"ttl": ttl + "s"}, object{}
	apns := object{"apns-expiration": strconv.FormatInt(time.Now().Add(m.TTL).Unix(), 10)}
	message := object{"token": token, "data": data, "android": android,
		"apns":    object{"headers": apns, "payload": object{"aps": aps}},
		"webpush": object{"headers": object{"TTL": ttl, "Urgency": cmp.Or(m.Urgency, "normal")}}}
	if m.Urgency == "high" {
		android["priority"] = "HIGH"
	} else if m.isLow() {
		android["priority"] = "NORMAL"
	}
	switch {
	case shown == notification{}: // Apple refuses priority 10 for a message that displays nothing
		apns["apns-priority"], apns["apns-push-type"], aps["content-available"] = "5", "background", 1
	case m.isLow():
		message["notification"], apns["apns-priority"] = shown, "5"
	default:
		message["notification"], apns["apns-priority"], aps["sound"] = shown, "10", "default"
	}
	return message, nil
}

// fcmData returns a body's fields as strings, which is all that FCM takes. A reserved name gets
// underscores in front, until no other field has that name.
func fcmData(fields map[string]json.RawMessage) map[string]string {
	data := make(map[string]string, len(fields))
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		key := name
		for isReserved(key) || key != name && fields[key] != nil {
			key = "_" + key
		}
		data[key] = asText(fields[name])
	}
	return data
}

// isReserved reports whether FCM refuses or overwrites a key of the data, or APNs has its own.
func isReserved(key string) bool {
	switch key {
	case "from", "message_type", "notification", "collapse_key", "aps":
		return true
	}
	return strings.HasPrefix(key, "google") || strings.HasPrefix(key, "gcm")
}

// fcmError is a google.rpc.Status. Its details are an FcmError, a BadRequest, or both.
type fcmError struct {
	Status, Message string
	Details         []struct {
		ErrorCode       string
		FieldViolations []struct{ Field string }
	}
}

func (e *fcmError) code() (code string) {
	for _, d := range e.Details {
		code = cmp.Or(code, d.ErrorCode)
	}
	return cmp.Or(code, e.Status)
}

// isAboutDeviceToken reports whether an INVALID_ARGUMENT is the fault of the token. A bad message
// has the same code, and must not remove a device. Some responses differ only in their text.
func (e *fcmError) isAboutDeviceToken() bool {
	for _, d := range e.Details {
		for _, violation := range d.FieldViolations {
			if violation.Field == "message.token" {
				return true
			}
		}
	}
	return strings.Contains(e.Message, "not a valid FCM registration token")
}

func (e *fcmError) isAboutAccessToken(res response) bool {
	return res.status == http.StatusUnauthorized && e.code() != "THIRD_PARTY_AUTH_ERROR"
}

// result removes a device neither for a plain 404 nor for SENDER_ID_MISMATCH. With a wrong URL or
// the key of another project, every device gets those.
func (e *fcmError) result(res response) Result {
	code := e.code()
	problem := withCode(fmt.Sprintf("FCM returned status %d", res.status), code)
	wait := fcmRetryWait
	switch {
	case code == "UNREGISTERED", code == "INVALID_ARGUMENT" && e.isAboutDeviceToken():
		return Result{Outcome: Gone}
	case code == "THIRD_PARTY_AUTH_ERROR":
		return Result{Outcome: Refused, Problem: problem + "; check the APNs key in the Firebase project"}
	case res.status == http.StatusForbidden:
		return Result{Outcome: Refused, Problem: problem + "; check that flows.push_fcm_key belongs " +
			"to the app's project, and may send messages", General: code != "SENDER_ID_MISMATCH"}
	case e.isAboutAccessToken(res): // the next attempt has a new one
		return Result{Outcome: Deferred, Problem: problem + "; check flows.push_fcm_key"}
	case res.status == http.StatusTooManyRequests:
		wait = fcmQuotaWait
	case isForeign(res, code):
		return Result{Outcome: Refused, Problem: problem + "; check flows.push_fcm_url", General: true}
	case !isTemporary(res.status):
		return Result{Outcome: Refused, Problem: problem}
	}
	return Result{Outcome: Deferred, RetryAfter: cmp.Or(res.retryAfter, wait), Problem: problem}
}
