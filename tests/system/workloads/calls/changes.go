package calls

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// changer makes the changes, one at a time. Each method first changes the model, and then calls
// send. After an error, which stays in err, nothing more is sent.
type changer struct {
	*run
	ctx context.Context
	err error

	rand          *rand.Rand
	markers       int
	authorCreated bool
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// send publishes the model's results as the next step, and then runs the statement. It counts the
// case name if the statement changes a subscriber's result.
func (c *changer) send(client *harness.Client, name, format string, args ...any) {
	if c.err != nil {
		return
	}
	if c.publish() && name != "" {
		c.count(name)
	}
	c.lastPublishedMarker = formatMarker(c.markers)
	request := blackbox.Request{SQL: fmt.Sprintf(format, args...), RequestID: cryptorand.Text()}
	_, err := client.Once(c.ctx, client.AnyNode(), request)
	if errors.Is(err, harness.ErrUnknown) {
		_, err = client.Resend(c.ctx, request)
		if !errors.Is(err, harness.ErrUnknown) && client == c.admin {
			err = nil // the first attempt may have succeeded; checkAtRest verifies that
		}
	}
	if err != nil {
		c.err = fmt.Errorf("%s: %w", request.SQL, err)
		return
	}
	if c.acknowledged.Add(1); c.inFault.Load() {
		c.count("changes during a fault")
	}
}

func (c *changer) newMarker() string {
	c.markers++
	return formatMarker(c.markers)
}

func formatMarker(number int) string { return fmt.Sprintf("mk%06d", number) }

// writeRows makes a few random changes to the messages of both owners.
func (c *changer) writeRows() {
	for range 2 + c.rand.IntN(4) {
		if name := pick(c.rand, company, company, author); c.owners[name].exists {
			c.writeRow(c.owners[name].messages, fmt.Sprintf("calls.%s.messages", name))
		}
	}
}

func (c *changer) writeRow(messages map[int]*message, table string) {
	id := 1 + c.rand.IntN(maxMessageID)
	row, column := messages[id], pick(c.rand, "text", "subject")
	update := func(format string, args ...any) {
		c.send(c.writer, "", "UPDATE %s SET %s WHERE id = %d", table, fmt.Sprintf(format, args...), id)
	}
	switch choice := c.rand.IntN(10); {
	case row == nil || choice < 3:
		row = &message{conversation: pick(c.rand, 1, 1, 1, 2), internal: c.rand.IntN(5) == 0,
			texts: map[string]string{
				"text": c.newMarker(), "subject": c.newMarker(), "secret": c.newMarker()}}
		messages[id] = row
		c.send(c.writer, "", "REPLACE INTO %s VALUES (%d, %d, %t, '%s', '%s', '%s')", table, id,
			row.conversation, row.internal, row.texts["text"], row.texts["subject"], row.texts["secret"])
	case choice < 6:
		marker := c.newMarker()
		row.texts[column] += marker
		update("%s = CONCAT(%[1]s, '%s')", column, marker)
	case choice < 7:
		row.texts[column] = c.newMarker()
		update("%s = '%s'", column, row.texts[column])
	case choice < 8: // the row may leave a result with a text that the subscriber must not see
		row.internal, row.texts[column] = !row.internal, c.newMarker()
		update("internal = %t, %s = '%s'", row.internal, column, row.texts[column])
	case choice < 9:
		row.conversation = 1 + row.conversation%conversations
		update("conversation = %d", row.conversation)
	default:
		delete(messages, id)
		c.send(c.writer, "", "DELETE FROM %s WHERE id = %d", table, id)
	}
}

// disruptions returns the changes that take rows or rights away, by the name of their case. Each
// does nothing if the state does not allow it.
func (c *changer) disruptions() map[string]func(name string) {
	anyProcedure := func() *procedure { return pick(c.rand, c.procedures...) }
	return map[string]func(string){
		"revoked shares": func(name string) { c.share(name, company, 1, stranger) },
		"revoked tokens": func(name string) { c.share(name, author, 1, c.newMarker()) },
		"revoked grants": func(name string) {
			if p := anyProcedure(); p.granted {
				p.granted = false
				c.send(c.admin, name, "REVOKE EXECUTE ON PROCEDURE calls.%s FROM %s", p.name, p.grantee)
			}
		},
		"replaced procedures": func(name string) {
			p := anyProcedure()
			c.define(name, p, map[bool]string{true: "subject", false: "text"}[p.column == "text"])
		},
		"dropped procedures": func(name string) {
			p := anyProcedure()
			p.column, p.granted = "", false
			c.send(c.admin, name, "DROP PROCEDURE IF EXISTS calls.%s", p.name)
		},
		"demoted definers": func(name string) {
			c.definerDemoted = true
			c.send(c.admin, name, "ALTER USER '%s' SET ROLE user", definer)
		},
		"changed roles":   func(name string) { c.setAgentRole(name, pick(c.rand, "reader", "admin")) },
		"removed members": func(name string) { c.setAgentRole(name, "") },
		"dropped groups": func(name string) {
			c.owners[company], c.agentRole = newOwner(), ""
			c.send(c.admin, name, "DROP GROUP IF EXISTS '%s'", company)
		},
		"dropped users": func(name string) {
			if o := c.owners[author]; o.exists {
				o.exists = false
				c.send(c.admin, name, "DROP USER IF EXISTS '%s'", author)
			}
		},
	}
}

// shuffledDisruptions returns the names of all disruptions in a random order.
func (c *changer) shuffledDisruptions() []string {
	names := slices.Sorted(maps.Keys(c.disruptions()))
	c.rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}

func newOwner() *owner {
	return &owner{messages: map[int]*message{}, sharedWith: map[int]string{}}
}

func (c *changer) share(name, ownerID string, conversation int, holder string) {
	if o := c.owners[ownerID]; o.exists && o.sharedWith[conversation] != holder {
		o.sharedWith[conversation] = holder
		c.send(c.writer, name, "REPLACE INTO calls.%s.conversations VALUES (%d, '%s')", ownerID,
			conversation, holder)
	}
}

func (c *changer) define(name string, p *procedure, column string) {
	if !c.definerDemoted {
		p.column = column
		c.send(c.definer, name, "CREATE OR REPLACE PROCEDURE calls.%s%s", p.name,
			strings.ReplaceAll(p.definition, "$column", column))
	}
}

func (c *changer) grant(p *procedure) {
	if p.column != "" && !p.granted {
		p.granted = true
		c.send(c.admin, "", "GRANT EXECUTE ON PROCEDURE calls.%s TO %s", p.name, p.grantee)
	}
}

func (c *changer) setAgentRole(name, role string) {
	previous := c.agentRole
	if !c.owners[company].exists || role == previous {
		return
	}
	c.agentRole = role
	switch {
	case role == "":
		c.send(c.admin, name, "ALTER GROUP '%s' DROP MEMBER '%s'", company, agent)
	case previous == "":
		c.send(c.admin, name, "ALTER GROUP '%s' ADD MEMBER '%s' ROLE %s", company, agent, role)
	default:
		c.send(c.admin, name, "ALTER GROUP '%s' SET MEMBER '%s' ROLE %s", company, agent, role)
	}
}

// repair undoes most disruptions. It leaves some, so that they overlap with the next.
func (c *changer) repair() {
	mostly := func() bool { return c.rand.IntN(6) > 0 }
	if c.definerDemoted && mostly() {
		c.definerDemoted = false
		c.send(c.admin, "", "ALTER USER '%s' SET ROLE service", definer)
	}
	if o := c.owners[company]; !o.exists && mostly() {
		o.exists = true
		c.send(c.admin, "", "CREATE GROUP IF NOT EXISTS '%s'", company)
		// The last admin can't leave, so the agent must not be the only one.
		c.send(c.admin, "", "ALTER GROUP '%s' ADD MEMBER 'calls_founder' ROLE admin", company)
		c.writeRows()
		c.writeRows()
	}
	if o := c.owners[author]; !o.exists && mostly() {
		statement := "CREATE USER IF NOT EXISTS '%s' WITH API KEY"
		if c.authorCreated {
			statement = "RESTORE USER '%s'"
		}
		o.exists, c.authorCreated = true, true
		c.send(c.admin, "", statement, author)
	}
	for _, p := range c.procedures {
		if p.column == "" && mostly() {
			c.define("", p, "text")
		}
		if mostly() {
			c.grant(p)
		}
	}
	if mostly() {
		c.setAgentRole("", "writer")
		c.share("", company, 1, customer)
		c.share("", company, 2, stranger)
		c.share("", author, 1, shareToken)
	}
}
