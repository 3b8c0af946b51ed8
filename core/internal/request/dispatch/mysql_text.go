package dispatch

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// tokenSize is the size of a dialect.Token in bytes.
const tokenSize = 12

// admitMySQLText checks the size of a MySQL client's text, and returns it in KalamDB's syntax. The
// limit applies to what the client has sent, since that is what max_allowed_packet promises.
//
// A long text is charged to account, which the caller must close once the text is parsed.
func (m *Manager) admitMySQLText(
	id session.Identity, syntax dialect.MySQLSyntax, text string, account *memory.Account,
) (string, error) {
	if limit := m.Limits.WithDefaults().MySQLBytes; len(text) > limit {
		return "", fault.New(fault.PayloadTooLarge, "the SQL text is %d bytes long, but the limit is "+
			"%d (max_allowed_packet, set by limits.sql_size); split it into several statements",
			len(text), limit)
	}
	if len(text) <= longText {
		return syntax.Normalize(text), nil
	}
	account.Open(m.Transactions.Memory, memory.PayerOf(id.Caller, id.Role, id.Acting()))
	if err := account.Grow(2 * int64(len(text))); err != nil {
		return "", err
	}
	text = syntax.Normalize(text)
	return text, account.Grow(tokenSize * int64(dialect.CountTokens(text)))
}

// normalizedLimits returns the limits for a text that admitMySQLText has returned.
func (m *Manager) normalizedLimits(text string) dialect.Limits {
	limits := m.Limits.WithDefaults()
	limits.MaxBytes = max(limits.MySQLBytes, len(text))
	return limits
}
