package app

import (
	"context"
	"log/slog"
	"os"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/server/internal/mailer"
)

// signupOptions returns the engine's options for sign-up and mail. In development mode, a server
// without mail.url writes mails to the log.
func signupOptions(c *config.Config, dev bool, log *slog.Logger) (engine.SignupOptions, error) {
	o := engine.SignupOptions{Enabled: c.Signup.Enabled, PerHour: c.Signup.Rate, Link: c.Mail.Link}
	o.OAuth, o.RedirectURLs = c.Auth.OAuth, c.Auth.RedirectURLs
	o.Guests, o.GuestTTL, o.MaxGuests = c.Signup.Guests, c.Signup.GuestTTL, c.Signup.MaxGuests
	o.EmailCodes, o.OnSignIn = c.Signup.EmailCodes, c.Signup.OnSignIn
	if !dev {
		o.RestoreWait = c.Signup.RestoreWait
	}
	if c.Mail.Templates != "" {
		o.MailTemplates = os.DirFS(c.Mail.Templates)
	}
	switch {
	case c.Mail.URL != "":
		smtp, err := mailer.New(c.Mail.URL, c.Mail.From)
		if err != nil {
			return o, err
		}
		o.SendMail = smtp.Send
	case dev:
		o.SendMail = func(_ context.Context, to, subject, body string) error {
			log.Info("mail (not sent, because mail.url is not set)", "to", to, "subject", subject,
				"body", strings.Join(strings.Fields(body), " "))
			return nil
		}
	case o.EmailCodes:
		return o, fault.New(fault.InvalidParameter,
			"auth.email_codes needs a mail server; set mail.url, mail.from and mail.link")
	}
	return o, nil
}
