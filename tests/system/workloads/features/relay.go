package features

import (
	"context"
	"fmt"
	"net"
	"net/textproto"
	"strings"
	"sync"
	"sync/atomic"
)

// relay is a mail server that has an outage for each recipient. It refuses the first attempt for
// the time being, and keeps the others waiting until the outage ends. Refusing them all would
// lengthen the sender's backoff, and with it the test.
type relay struct {
	mailboxes sync.Map // of *mailbox, by address
}

// mailbox is what a relay knows of one recipient.
type mailbox struct {
	address  string
	open     chan struct{} // close it to end the outage
	attempts atomic.Int64
	text     atomic.Pointer[string] // of the latest mail; nil if there is none
}

// startRelay receives the nodes' mail until the run ends.
func (f *feature) startRelay() *relay {
	r, ctx := new(relay), f.ctx
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", f.env.Relay)
	f.check(err)
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			serving.Go(func() { f.env.Logf("features mail: a connection ended: %v", r.serve(ctx, conn)) })
		}
	})
	context.AfterFunc(ctx, func() {
		_ = listener.Close()
		serving.Wait()
	})
	return r
}

func (r *relay) newMailbox(address string) *mailbox {
	box := &mailbox{address: address, open: make(chan struct{})}
	r.mailboxes.Store(address, box)
	return box
}

// serve speaks SMTP until the connection or ctx ends, and returns the reason.
func (r *relay) serve(ctx context.Context, conn net.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	c := textproto.NewConn(conn)
	var box *mailbox
	for reply := "220 relay"; ; {
		if err := c.PrintfLine("%s", reply); err != nil {
			return err
		}
		line, err := c.ReadLine()
		if err != nil {
			return err
		}
		switch verb, argument, _ := strings.Cut(line, " "); {
		case verb == "EHLO":
			reply = "250-relay\r\n250 8BITMIME" // which keeps a link on one line
		case verb == "RCPT":
			box, reply = r.admit(ctx, strings.Trim(strings.TrimPrefix(argument, "TO:"), "<>"))
		case verb == "DATA" && box != nil:
			reply, err = "250 accepted", box.receive(c)
		case verb == "QUIT":
			reply = "221 goodbye"
		default:
			reply = "250 ok"
		}
		if err != nil {
			return err
		}
	}
}

// admit returns the reply to a recipient, and the mailbox if the mail may follow.
func (r *relay) admit(ctx context.Context, address string) (*mailbox, string) {
	found, _ := r.mailboxes.Load(address)
	box, ok := found.(*mailbox)
	if !ok {
		return nil, "550 no such mailbox"
	}
	if box.attempts.Add(1) > 1 {
		select {
		case <-box.open:
			return box, "250 ok"
		case <-ctx.Done():
		}
	}
	return nil, "451 try again later"
}

func (b *mailbox) receive(c *textproto.Conn) error {
	if err := c.PrintfLine("354 continue"); err != nil {
		return err
	}
	text, err := c.ReadDotBytes()
	if err == nil {
		b.text.Store(new(string(text)))
	}
	return err
}

func (b *mailbox) checkDelivered() error {
	if b.text.Load() == nil {
		return fmt.Errorf("no mail for %s has arrived, after %d attempts", b.address, b.attempts.Load())
	}
	return nil
}
