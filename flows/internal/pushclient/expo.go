package pushclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

const (
	// MaxReceipts is how many receipts to ask for at once. Expo refuses more than 1,000, and its own
	// library asks for 300.
	MaxReceipts = 300
	// maxTicketBytes limits the id of a ticket, which is a UUID.
	maxTicketBytes = 64
)

// expoClient sends through Expo's relay. Each request has one message: Expo refuses a whole batch
// if one of its tokens belongs to another project, and users choose their tokens.
type expoClient struct {
	transport        http.RoundTripper
	url, accessToken string
}

type expoMessage struct {
	notification
	To       string                     `json:"to"`
	Data     map[string]json.RawMessage `json:"data"`
	TTL      int                        `json:"ttl"`
	Priority string                     `json:"priority"`
	Sound    string                     `json:"sound,omitempty"`
	// Background makes iOS deliver a message that displays nothing.
	Background bool `json:"_contentAvailable,omitempty"`
}

// expoStatus is a ticket or a receipt.
type expoStatus struct {
	Status, ID string
	Details    struct{ Error string }
}

// expoResponse has Errors if the whole request has failed.
type expoResponse[T any] struct {
	Data   T
	Errors []struct{ Code string }
}

func (c *expoClient) send(ctx context.Context, token string, m Message) (Result, error) {
	fields := fieldsOf(m.Body)
	shown, err := newNotification(fields, fields)
	if err != nil {
		return Result{Outcome: Refused, Problem: err.Error(), General: true}, nil
	}
	message := expoMessage{notification: shown, To: token, Data: fields, Priority: "default",
		TTL: int(m.TTL / time.Second), Background: shown == notification{}}
	if m.Urgency == "high" {
		message.Priority = "high"
	}
	if m.isLow() {
		message.Priority = "normal"
	} else if !message.Background {
		message.Sound = "default"
	}
	var body expoResponse[json.RawMessage]
	res, err := post(ctx, c.transport, c.request("send", message), &body)
	if err != nil {
		return Result{}, err
	}
	if res.status != http.StatusOK || len(body.Errors) > 0 {
		return body.failure(res), nil
	}
	var tickets [1]expoStatus // Expo may send a single ticket with or without an array around it
	if json.Unmarshal(body.Data, &tickets[0]) != nil && json.Unmarshal(body.Data, &tickets) != nil ||
		tickets[0].Status == "" || len(tickets[0].ID) > maxTicketBytes {
		return Result{Outcome: Deferred, Problem: "Expo's response has no valid ticket"}, nil
	}
	return tickets[0].result(), nil
}

func (c *expoClient) request(method string, body any) request {
	return request{url: c.url + "/--/api/v2/push/" + method, contentType: "application/json",
		bearer: c.accessToken, body: encode(body)}
}

func (r *expoResponse[T]) failure(res response) Result {
	var code string
	if len(r.Errors) > 0 {
		code = r.Errors[0].Code
	}
	problem := withCode(fmt.Sprintf("Expo returned status %d", res.status), code)
	switch {
	case isTemporary(res.status), code == "TOO_MANY_REQUESTS":
		return Result{Outcome: Deferred, RetryAfter: res.retryAfter, Problem: problem}
	case res.status == http.StatusUnauthorized, code == "UNAUTHORIZED":
		problem += "; check flows.push_expo_token"
	case isForeign(res, code):
		return Result{Outcome: Refused, Problem: problem + "; check flows.push_expo_url", General: true}
	}
	// A token of another project can cause UNAUTHORIZED too, with status 403.
	return Result{Outcome: Refused, Problem: problem, General: res.status == http.StatusUnauthorized}
}

func (s *expoStatus) result() Result {
	if s.Status == "ok" {
		return Result{Outcome: Accepted, Ticket: s.ID}
	}
	problem := withCode("Expo could not deliver the notification", s.Details.Error)
	switch s.Details.Error {
	case "DeviceNotRegistered":
		return Result{Outcome: Gone}
	case "MessageRateExceeded":
		return Result{Outcome: Deferred, Problem: problem, deviceBusy: true}
	case "InvalidCredentials", "MismatchSenderId":
		problem += "; check the project's FCM and APNs keys with eas credentials"
	}
	return Result{Outcome: Refused, Problem: problem}
}

// Receipts asks Expo what became of at most MaxReceipts tickets. The result lacks those whose
// receipts are not ready. REQUIRES: the tickets are from results of this Sender.
func (p *Sender) Receipts(ctx context.Context, tickets []string) (map[string]Result, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	var body expoResponse[map[string]expoStatus]
	query := p.expo.request("getReceipts", map[string][]string{"ids": tickets})
	res, err := post(ctx, p.expo.transport, query, &body)
	if err != nil {
		return nil, err
	}
	if res.status != http.StatusOK || body.Data == nil {
		return nil, errors.New(body.failure(res).Problem)
	}
	results := make(map[string]Result, len(body.Data))
	for ticket, receipt := range body.Data {
		results[ticket] = receipt.result()
	}
	return results, nil
}
