package ws

import (
	"encoding/json"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/server/sqljson"
)

// smallMessage is the largest client message, in bytes, that is decoded without a memory charge.
const smallMessage = 4 << 10

func payerOf(id session.Identity) memory.Payer {
	return memory.PayerOf(id.Caller, id.Role, id.Acting())
}

// openAccount returns a new memory account that charges the user who. The caller must close it.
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

// chargeIncoming charges memory for a client message of which n bytes have arrived, until it is
// handled. An error closes the connection, because the rest of the message is not read.
func (c *conn) chargeIncoming(n int) error {
	if n <= memory.Allowance {
		return nil
	}
	if c.incoming == nil {
		c.incoming = c.openAccount(c.lastIdentity())
	}
	return c.incoming.Resize(int64(n))
}

// lastIdentity returns the identity of the last login, even if it was revoked.
func (c *conn) lastIdentity() session.Identity {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.id
}

// chargeMessage charges for the memory that decoding msg will need.
func (c *conn) chargeMessage(msg []byte) error {
	if len(msg) <= smallMessage {
		return nil
	}
	if c.handling == nil {
		c.handling = c.openAccount(c.lastIdentity())
	}
	return c.handling.Resize(int64(len(msg)) + max(sqljson.DecodedSize(msg), treeSize(msg)))
}

// treeSize estimates the memory of a message that is decoded into slices and maps at every depth.
func treeSize(msg []byte) int64 {
	const elementBytes, memberBytes = 64, 320
	size := 2 * len(msg)
	for i := 0; i < len(msg); i++ {
		switch msg[i] {
		case ',', '[', '{':
			size += elementBytes
		case ':':
			size += memberBytes
		case '"':
			for i++; i < len(msg) && msg[i] != '"'; i++ {
				if msg[i] == '\\' {
					i++
				}
			}
		}
	}
	return int64(size)
}

// takeTurn waits for the user's turn on the CPU if msg is large, because decoding
// can't yield. The caller must call end after decoding.
func (c *conn) takeTurn(msg []byte) (end func()) {
	if len(msg) <= memory.Allowance || c.srv.opts.Scheduler == nil {
		return func() {}
	}
	who, task := c.lastIdentity(), new(fair.Task)
	task.Init(c.srv.opts.Scheduler, who.Caller, who.Role)
	task.TakeTurn(c.ctx)
	return task.Pause
}

// idsOf returns the id of a query message and that of a subscribe message, without decoding their
// other values. Each is "" if it is missing or invalid.
func idsOf(msg []byte) (query, subscription string) {
	var m struct {
		ID           string `json:"id"`
		Subscription struct {
			ID string `json:"id"`
		} `json:"subscription"`
	}
	if json.Unmarshal(msg, &m) != nil || max(len(m.ID), len(m.Subscription.ID)) > maxIDBytes {
		return "", ""
	}
	return m.ID, m.Subscription.ID
}

// sendResult queues a query's result for the client. A large one is charged to the user's memory
// until it is written. The charge is never refused, because it replaces the one made for encoding.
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
