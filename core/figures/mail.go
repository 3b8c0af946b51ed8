package figures

import "github.com/kalamdb/kalamdb-go/core/internal/accounts/signup"

func (s *Sources) mail() []Figure {
	if s.Signup == nil {
		return nil
	}
	return mail(s.Signup.MailStats())
}

func mail(m signup.MailStats) []Figure {
	return []Figure{
		count("mails_sent", m.Sent, "mails",
			"Mails that the mail server accepted."),
		count("mail_attempts_failed", m.FailedAttempts, "attempts",
			"Attempts to send a mail that failed."),
		count("mails_lost", m.Lost, "mails", "Mails that were given up: refused permanently, not "+
			"accepted within 24 hours, or requested while they could not be stored."),
		count("mail_codes_refused", m.WrongCodes, "requests",
			"Logins with a mailed code that was wrong, expired or already used."),
		now("mails_pending", m.Pending, "mails", "Mails that the mail server has not accepted yet; "+
			"0 except on the leader of the system tables."),
	}
}
