package ws

import (
	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/server/sqljson"
)

// smallMessage is the largest message that is decoded without being charged.
const smallMessage = 4 << 10

func payerOf(id session.Identity) memory.Payer {
	return memory.PayerOf(id.Caller, id.Role, id.Acting())
}

// openAccount returns a new account for a user, which the caller closes.
func (c *conn) openAccount(who session.Identity) *memory.Account {
	account := new(memory.Account)
	account.Open(c.srv.opts.Memory, payerOf(who))
	return account
}

func closeAccounts(accounts []*memory.Account) {
	for _, a := range accounts {
		a.Close()
	}
}

// chargeIncoming charges for a message that has grown to n bytes, until it has been handled. The
// rest of a refused message is not read, so the refusal ends the connection.
func (c *conn) chargeIncoming(n int) error {
	if n <= memory.Allowance {
		return nil
	}
	if c.incoming == nil {
		c.incoming = c.openAccount(c.lastIdentity())
	}
	return c.incoming.Resize(int64(n))
}

// lastIdentity returns who the client was when it last authenticated, even if that has expired.
func (c *conn) lastIdentity() session.Identity {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.id
}

// chargeMessage charges for the message that is handled, and for its decoded parameters.
func (c *conn) chargeMessage(who session.Identity, msg []byte) error {
	if len(msg) <= smallMessage {
		return nil
	}
	if c.handling == nil {
		c.handling = c.openAccount(who)
	}
	return c.handling.Resize(int64(len(msg)) + sqljson.DecodedSize(msg))
}

// sendResult is send for the answer to a query. The outbox's copy of a large answer stays charged
// until it is written. It takes over from the encoder's buffer, so it is not refused.
func (c *conn) sendResult(who session.Identity, payload []byte) {
	if len(payload) <= memory.Allowance {
		c.send(payload)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaitRoomLocked(len(payload))
	if c.openLocked() {
		account := c.openAccount(who)
		account.Force(int64(len(payload)))
		c.outboxMemory = append(c.outboxMemory, account)
		c.queueLocked(ws.OpText, payload)
	}
}
