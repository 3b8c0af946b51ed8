package signup

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/text/mailtext"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
)

// codeMailsPerRecipient is how many codes an address gets in an hour from one node. One is allowed
// per lifetime of a code, so whoever is refused a new code has a recent one in their mailbox.
const codeMailsPerRecipient = int(time.Hour / codeLifetime)

// codeMail is a code on its way to an address. Unlike other mail, it is only in the memory of the
// node that took the request: a stranger has chosen the address, and a code is soon worthless.
type codeMail struct {
	to, code string
	language string
	expires  time.Time
}

// codeQueue holds the mails with codes that a node has yet to send.
type codeQueue struct {
	slots   chan struct{} // has an item for each mail, from its request until its last attempt
	waiting chan codeMail // has room for all slots
	senders semaphore
}

func newCodeQueue() codeQueue {
	return codeQueue{
		slots: make(chan struct{}, mailQueueSize), waiting: make(chan codeMail, mailQueueSize),
		senders: make(semaphore, mailWorkers),
	}
}

func errMailQueueFull() error {
	err := fault.New(fault.RateLimitExceeded,
		"too many mails are waiting to be sent; try again in a minute")
	err.RetryAfter = time.Minute
	return err
}

// RequestCode mails a code with which ConfirmCode signs in or creates an account. It replaces the
// address's previous code. It reads no account, so neither its result nor its time reveals one,
// except for an address that new accounts can't have.
func (s *Service) RequestCode(ctx context.Context, client, email string) error {
	if err := s.checkCodeRequest(email); err != nil {
		return err
	}
	if err := s.admitMailRequest(client); err != nil {
		return err
	}
	if refusal := checkNewEmail(email); refusal != nil {
		if err := s.catchUp(ctx); err != nil {
			return err
		}
		if holders, err := s.holdersOf(ctx, email, ""); len(holders.reserving) == 0 {
			return cmp.Or(err, refusal)
		}
	}
	if err := s.codeRecipients.Take(emailKey(email), "codes for this address"); err != nil {
		return err
	}
	err := s.queueCode(ctx, email)
	if err != nil {
		s.codeRecipients.Refund(emailKey(email))
	}
	return err
}

func (s *Service) checkCodeRequest(email string) error {
	if !s.opts.EmailCodes {
		return fault.New(fault.PermissionDenied,
			"codes by mail are disabled on this server; set auth.email_codes to allow them")
	}
	return checkEmail(email)
}

func (s *Service) queueCode(ctx context.Context, email string) error {
	select {
	case s.codes.slots <- struct{}{}:
	default:
		return errMailQueueFull()
	}
	m, err := s.storeCode(ctx, email)
	if err != nil {
		<-s.codes.slots
		return err
	}
	m.language = s.templates.Language(ctx, mailtext.Code)
	s.codes.waiting <- textcache.Copy(m) // the address may be part of a longer text
	return nil
}

// serveCodes sends the queued codes until ctx ends. Each has a goroutine of its own, so that one
// which waits for a retry holds up no other.
func (s *Service) serveCodes(ctx context.Context) {
	var deliveries sync.WaitGroup
	defer deliveries.Wait()
	for {
		select {
		case m := <-s.codes.waiting:
			deliveries.Go(func() {
				defer func() { <-s.codes.slots }()
				s.deliverCode(ctx, m)
			})
		case <-ctx.Done():
			return
		}
	}
}

var errCodeExpired = errors.New("the code expired before the mail server accepted it")

// deliverCode tries to send a code until it expires.
func (s *Service) deliverCode(ctx context.Context, m codeMail) {
	for failures := 1; ; failures++ {
		err := s.sendCode(ctx, m)
		switch {
		case err == nil:
			return
		case ctx.Err() != nil, errors.Is(err, errCodeExpired), fault.Is(err, fault.InvalidParameter):
			s.counters.lost.Add(1)
			s.parts.Logger.Error("could not send a code, and its user must ask again; check "+
				"mail.url and the mail server", "error", err)
			return
		case failures == 1:
			s.parts.Logger.Warn("the mail server did not accept a code; it will be retried until "+
				"it expires", "error", err)
		}
		_ = retry.Sleep(ctx, retry.Jitter(mailBackoff.Delay(failures))) // the next attempt sees ctx
	}
}

// sendCode makes one attempt. It sends nothing if the code can't sign anyone in.
func (s *Service) sendCode(ctx context.Context, m codeMail) error {
	if err := s.codes.senders.acquire(ctx); err != nil {
		return err
	}
	defer s.codes.senders.release()
	if !s.parts.Now().Before(m.expires) {
		return errCodeExpired
	}
	u, _, err := s.accountForCode(ctx, m.to)
	if errors.Is(err, errNoCodeLogin) {
		return nil
	}
	if err != nil {
		return err
	}
	if u != nil { // the requested spelling may be another person's mailbox
		m.to = provenAddress(u)
	}
	subject, body := s.templates.Render(mailtext.Code, m.language, mailtext.Values{Code: m.code})
	return s.sendText(ctx, m.to, subject, body)
}
