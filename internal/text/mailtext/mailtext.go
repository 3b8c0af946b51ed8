// Package mailtext has the wording of the mails about accounts: the built-in English texts, and an
// app's own from the folder mail.templates. It sends nothing and has no goroutines.
//
// A template only has placeholders. text/template was rejected because its reflection keeps the
// linker from removing unused methods.
package mailtext

import "strings"

// Kind is a kind of mail, and the start of its template's file name.
type Kind string

// The kinds of mail.
const (
	Verify        Kind = "verify"
	Reset         Kind = "reset"
	ResetUnproven Kind = "reset_unproven" // for an account that has not proven its address
	Change        Kind = "change"         // to a new address
	Notice        Kind = "notice"         // to the previous address
	Code          Kind = "code"
)

type template struct{ subject, body string }

// builtIn also defines each kind's placeholders.
var builtIn = map[Kind]template{
	Verify: {"Verify your email address",
		"Open this link within 24 hours to verify your email address for the account \"{user}\":" +
			"\n\n{link}\n\nIf you did not sign up, don't open the link. It would give your address to " +
			"someone else's account.\n"},
	Reset: {"Reset your password",
		"Open this link within an hour to choose a new password for the account \"{user}\":" +
			"\n\n{link}\n\nIf you did not ask for it, ignore this message. Your password stays the same.\n"},
	Change: {"Confirm your new email address",
		"Open this link within 24 hours to make this the email address of the account \"{user}\":" +
			"\n\n{link}\n\nOpen it where you are logged in to that account. " +
			"If you did not ask for it, don't open the link.\n"},
	Notice: {"Your email address was changed",
		"The account \"{user}\" now has another email address.\n\n" +
			"If you did not change it, contact the operator of the service at once.\n"},
	Code: {"Your sign-in code",
		"Enter this code within ten minutes to sign in:\n\n{code}\n\n" +
			"Don't give it to anyone. If you did not ask for it, ignore this message.\n"},
}

const unprovenWarning = "\nThis account has not proven that the address is its own, so somebody " +
	"else may have made it. A reset keeps its data, and unlinks its sign-in providers.\n"

// Templates are an app's texts. The zero value has none. It is safe for concurrent use.
type Templates struct {
	byKind map[Kind]map[string]template // and then by language in lower case; "" is the default
}

// Values replace the placeholders {user}, {link} and {code}. They must not contain line breaks.
type Values struct{ User, Link, Code string }

// Render returns a mail in a language from [Templates.Language], or in the default one if that
// template is gone. It does not expand placeholders inside values.
func (t Templates) Render(kind Kind, language string, v Values) (subject, body string) {
	text := t.find(kind, language)
	r := strings.NewReplacer("{user}", v.User, "{link}", v.Link, "{code}", v.Code)
	return r.Replace(text.subject), r.Replace(text.body)
}

func (t Templates) find(kind Kind, language string) template {
	text, ok := t.byKind[kind][language]
	switch {
	case ok:
		return text
	case kind == ResetUnproven:
		text = t.find(Reset, language)
		return template{text.subject, text.body + unprovenWarning}
	case language != "":
		return t.find(kind, "")
	}
	return builtIn[kind]
}
