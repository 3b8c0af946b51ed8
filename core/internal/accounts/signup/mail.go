package signup

import (
	"strings"
	"time"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/ratelimit"
	"github.com/kalamdb/kalamdb-go/internal/text/mailtext"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// mailsPerRecipient is how many mails of each kind an address gets in an hour from one node.
const mailsPerRecipient = 5

var errNoMail = fault.New(fault.Unsupported,
	"this server can't send mail; set mail.url, mail.from and mail.link")

// admitMailRequest checks that mail can be sent, and counts a client's request for it.
func (s *Service) admitMailRequest(client string) error {
	if s.opts.SendMail == nil {
		return errNoMail
	}
	return s.mailRequests.Take(ratelimit.NetworkOf(client),
		"requests for mail from your address (auth.signup_rate)")
}

func (s *Service) link(a action, u *ddl.User, lifetime time.Duration) string {
	return strings.NewReplacer("{token}", s.newToken(a, u, lifetime), "{action}", a.prefix()).
		Replace(s.opts.Link)
}

// maxMailedID bounds the characters of an id that a mail shows.
const maxMailedID = 32

// mailedID returns an id as a mail shows it. Anyone can sign up with any id and address, so it must
// not be able to carry a link or a sentence.
func mailedID(id ident.UserID) string {
	masked := []rune(strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit) || r == '_' || r == '-' {
			return r
		}
		return '*'
	}, string(id)))
	if len(masked) > maxMailedID {
		return string(masked[:maxMailedID]) + "..."
	}
	return string(masked)
}

var mailKinds = map[action]mailtext.Kind{
	verifyAction: mailtext.Verify, resetAction: mailtext.Reset,
	changeAction: mailtext.Change, noticeAction: mailtext.Notice,
}

// compose returns a mail with a new link, if its action has one.
func (s *Service) compose(m mailRef, u *ddl.User) (subject, body string) {
	kind, values := mailKinds[m.action], mailtext.Values{User: mailedID(u.ID)}
	switch m.action {
	case verifyAction, changeAction:
		values.Link = s.link(m.action, u, verifyLifetime)
	case resetAction:
		values.Link = s.link(m.action, u, resetLifetime)
		if !isProven(u) {
			kind = mailtext.ResetUnproven
		}
	}
	return s.templates.Render(kind, m.Language, values)
}
