package signup

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/ratelimit"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// mailsPerRecipient is how many mails of each kind an address gets in an hour from one node.
const mailsPerRecipient = 5

var errNoMail = fault.New(fault.Unsupported,
	"this server can't send mail; set mail.url, mail.from and mail.link")

// admitMailRequest checks that mail can be sent, and counts a client's request for it.
func (s *Service) admitMailRequest(client, feature string) error {
	if s.opts.SendMail == nil {
		return errNoMail
	}
	if err := s.parts.Upgraded.Require(feature); err != nil {
		return err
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

// compose returns a mail with a new link, if its action has one.
func (s *Service) compose(a action, u *ddl.User) (subject, body string) {
	switch a {
	case changeAction:
		return "Confirm your new email address", fmt.Sprintf(
			"Open this link within 24 hours to make this the email address of the account %q:"+
				"\n\n%s\n\nIf you did not ask for it, don't open the link.\n",
			mailedID(u.ID), s.link(a, u, verifyLifetime))
	case noticeAction:
		return "Your email address was changed", fmt.Sprintf(
			"The account %q now has another email address, and no longer uses this one.\n\n"+
				"If you did not change it, contact the operator of the service at once.\n",
			mailedID(u.ID))
	case resetAction:
		var note string
		if !isProven(u) {
			note = "This account has not proven that the address is its own, so somebody else may " +
				"have made it. A reset keeps its data, and unlinks its sign-in providers.\n\n"
		}
		return "Reset your password", fmt.Sprintf(
			"Open this link within an hour to choose a new password for the account %q:\n\n%s\n\n%s"+
				"If you did not ask for it, ignore this message. Your password stays the same.\n",
			mailedID(u.ID), s.link(a, u, resetLifetime), note)
	}
	return "Verify your email address", fmt.Sprintf(
		"Open this link within 24 hours to verify your email address for the account %q:\n\n%s\n\n"+
			"If you did not sign up, don't open the link. It would give your address to someone "+
			"else's account.\n",
		mailedID(u.ID), s.link(a, u, verifyLifetime))
}
