package pushclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/outbound"
	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
	"github.com/kalamdb/kalamdb-go/internal/outbound/nativepush"
	"github.com/kalamdb/kalamdb-go/internal/outbound/webpush"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Settings of a Sender.
const (
	// defaultContact is the VAPID subject if Options.PushContact is empty.
	defaultContact = "https://github.com/kalamdb/kalamdb-go"
	// Timeout limits one request, unless the flow's timeout is shorter.
	Timeout = 10 * time.Second
	// silentHold is how many times the timeout a device is not tried after it has timed out, so that
	// it does not hold up each of its user's runs.
	silentHold = 6
	maxHolds   = 10_000
	// lookupTimeout limits the name resolution for a new endpoint.
	lookupTimeout = 3 * time.Second
)

var errPrivateEndpoint = fault.New(fault.PermissionDenied, "the endpoint's host has no public "+
	"address; for a private or loopback address, list the host in flows.push_hosts without a wildcard")

// Sender sends messages to single devices. It is safe for concurrent use.
type Sender struct {
	allowed outbound.Hosts // Options.PushHosts, or else Options.Hosts
	// pushHosts alone can allow a private address or plain HTTP. Users choose their endpoints, and
	// Options.Hosts may list internal services that are meant only for HTTP steps and models.
	pushHosts   outbound.Hosts
	connections *outbound.Transport
	client      *Client
	nativeClients

	mu    sync.Mutex
	holds map[string]period // by subscription id: no request is made during that time
}

type period struct{ from, until time.Time }

// left returns the rest of the period, or 0. A time long before its start shows that the clock was
// ahead then, and must not extend it by that error.
func (p period) left(now time.Time) time.Duration {
	if p.from.Sub(now) > Timeout {
		return 0
	}
	return max(p.until.Sub(now), 0)
}

// NewSender takes the Hosts, PushHosts and PushContact of flows.Options.
func NewSender(hosts, pushHosts outbound.Hosts, contact string, native NativeOptions) (
	*Sender, error,
) {
	clients, err := newNativeClients(native)
	if err != nil {
		return nil, err
	}
	p := &Sender{allowed: pushHosts, pushHosts: pushHosts, nativeClients: clients,
		holds: make(map[string]period)}
	if len(pushHosts) == 0 {
		p.allowed = hosts
	}
	p.connections = outbound.NewTransport(p.pushHosts)
	p.client = New(p.connections, cmp.Or(contact, defaultContact))
	return p, nil
}

// Close closes the connections.
func (p *Sender) Close() {
	p.connections.Close()
	p.nativeConnections.Close()
}

// HasAnyService reports whether the settings allow any device at all.
func (p *Sender) HasAnyService() bool { return len(p.allowed) > 0 || p.fcm != nil || p.expo != nil }

// checkHost refuses an endpoint whose host is not allowed. named is as for Hosts.Allows.
func (p *Sender) checkHost(endpoint string) (u *url.URL, named bool, err error) {
	if u, err = url.Parse(endpoint); err != nil {
		return nil, false, fault.New(fault.InvalidParameter, "the endpoint is not a valid URL")
	}
	ok, _ := p.allowed.Allows(u)
	_, named = p.pushHosts.Allows(u)
	switch {
	case !ok:
		err = fault.New(fault.PermissionDenied, "the server is not allowed to push to %.260s; add it "+
			"to flows.push_hosts in the server's configuration", u.Host)
	case u.Scheme != "https" && !named:
		err = fault.New(fault.PermissionDenied, "the endpoint must use https, unless flows.push_hosts "+
			"lists its host without a wildcard")
	}
	return u, named, err
}

// CheckEndpoint refuses a new endpoint that a send would refuse now. It accepts a name that can't
// be resolved at the moment, since each connection is checked again.
func (p *Sender) CheckEndpoint(ctx context.Context, endpoint string) error {
	u, named, err := p.checkHost(endpoint)
	if err != nil {
		return err
	}
	var addresses []netip.Addr
	if literal, err := netip.ParseAddr(u.Hostname()); err == nil {
		addresses = append(addresses, literal)
	} else if !drill.On() {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		addresses, _ = net.DefaultResolver.LookupNetIP(ctx, "ip", u.Hostname())
	}
	refused := func(ip netip.Addr) bool { return !outbound.Reachable(ip, named) }
	if slices.ContainsFunc(addresses, refused) {
		return errPrivateEndpoint
	}
	return nil
}

// Outcome classifies a Result.
type Outcome int

// The outcomes.
const (
	Accepted Outcome = iota
	Gone
	Refused // another attempt would not help
	Deferred
)

// Result is the result of one attempt for one device.
type Result struct {
	Outcome    Outcome
	RetryAfter time.Duration
	Problem    string // has nothing of the endpoint or its response, except a status and a code
	Cause      error  // for the log only; may be nil
	Ticket     string // for Receipts, if Expo has accepted the message
	// General is set if the problem may be with FCM, Expo, the server's credentials or the message,
	// and not with the device. It is never set for a browser, whose user chooses the host.
	General bool

	deviceBusy bool // the service has deferred this device only
}

// Target is a device to send to: a phone if it has a Kind, or else a browser.
type Target struct {
	webpush.Subscription
	nativepush.Device
	ID  string
	Key webpush.Key // zero if it can't be decrypted
}

// Send makes one attempt, unless the device is on hold.
func (p *Sender) Send(ctx context.Context, to Target, m Message,
	timeout time.Duration, now func() time.Time,
) Result {
	result := p.attempt(ctx, to, m, timeout, now)
	if to.Kind != "" && result.Outcome == Deferred && !result.deviceBusy {
		result.General = true
	}
	return result
}

func (p *Sender) attempt(ctx context.Context, to Target, m Message,
	timeout time.Duration, now func() time.Time,
) Result {
	if problem, cause := p.checkTarget(to); problem != "" {
		return Result{Outcome: Refused, Problem: problem, Cause: cause}
	}
	if left := p.holdOf(to.ID).left(now()); left > 0 {
		return Result{Outcome: Deferred, RetryAfter: left,
			Problem: "the push service has recently timed out or asked for a pause"}
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	result, err := p.request(limited, to, m, now)
	switch {
	case err == nil:
		p.hold(to.ID, now(), result.RetryAfter)
		return result
	case fault.Is(err, fault.PermissionDenied) && to.Kind != "":
		return Result{Outcome: Refused, Cause: err, General: true,
			Problem: "the server may not call the push service"}
	case fault.Is(err, fault.PermissionDenied):
		return Result{Outcome: Refused, Problem: errPrivateEndpoint.Message}
	case ctx.Err() == nil && errors.Is(limited.Err(), context.DeadlineExceeded):
		pause := silentHold * timeout
		p.hold(to.ID, now(), pause)
		return Result{Outcome: Deferred, RetryAfter: pause,
			Problem: fmt.Sprintf("the push service did not respond within %s", timeout)}
	}
	return Result{Outcome: Deferred, Cause: err, Problem: "the push service is unreachable"}
}

// checkTarget returns why the settings keep messages from a device, or "".
func (p *Sender) checkTarget(to Target) (problem string, cause error) {
	if to.Kind != "" {
		if err := p.CheckKind(to.Kind); err != nil {
			return fault.From(err).Message, nil
		}
		return "", nil
	}
	if _, _, err := p.checkHost(to.Endpoint); err != nil {
		return "the endpoint is no longer allowed by flows.push_hosts", err
	}
	if to.Key.Private == "" {
		return "the subscription's VAPID key was encrypted with a different " +
			"storage.credentials_key", nil
	}
	return "", nil
}

// request sends a message to the device's service. It returns an error if there is no response.
func (p *Sender) request(ctx context.Context, to Target, m Message, now func() time.Time) (
	Result, error,
) {
	switch to.Kind {
	case nativepush.FCM:
		return p.fcm.send(ctx, to.Token, m)
	case nativepush.Expo:
		return p.expo.send(ctx, to.Token, m)
	}
	status, header, err := p.client.Send(ctx, to.Key, to.Subscription, m)
	return resultOfStatus(status, retry.After(header, now())), err
}

func resultOfStatus(status int, retryAfter time.Duration) Result {
	problem := fmt.Sprintf("the push service returned status %d", status)
	switch {
	case status/100 == 2:
		return Result{Outcome: Accepted}
	case status == http.StatusNotFound, status == http.StatusGone:
		return Result{Outcome: Gone}
	case isTemporary(status), status == http.StatusNotAcceptable: // which is how WNS throttles
		return Result{Outcome: Deferred, RetryAfter: retryAfter, Problem: problem}
	}
	return Result{Outcome: Refused, Problem: problem}
}

func (p *Sender) holdOf(id string) period {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.holds[id]
}

// hold keeps all runs on this node from sending to a device for a while. If too many devices are on
// hold, it does nothing.
func (p *Sender) hold(id string, now time.Time, d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if delete(p.holds, id); d <= 0 {
		return
	}
	if len(p.holds) >= maxHolds {
		maps.DeleteFunc(p.holds, func(_ string, held period) bool { return held.left(now) == 0 })
	}
	if len(p.holds) < maxHolds {
		p.holds[id] = period{now, now.Add(d)}
	}
}
