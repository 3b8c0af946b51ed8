package signup_test

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/text/mailtext"
)

func TestService_InternationalDomains(t *testing.T) {
	t.Parallel()
	w := open(t, "", withGuests)
	const unicode, ascii = "kim@Straße.example", "kim@XN--strae-oqa.example"
	first, err := w.useCode(nobody, ascii, w.newCode(unicode))
	w.want("", err)
	w.want(fault.AlreadyExists, w.signUp("kim", unicode))
	w.want("", w.requestCode(unicode))
	second, err := w.useCode(nobody, unicode, codePattern.FindString(w.nextMail(ascii)))
	if err != nil || second.User.ID != first.User.ID {
		t.Fatalf("the other spelling opened %+v, %v", second.User, err)
	}
	for i, other := range []string{
		"kim@strasse.example", "kim@xn--strasse-.example", "straße@x.example", "xn--strae-oqa@x.example",
		"kim@bücher.example", "kim@xn--bucher-xyd.example", "kim@xn--bcher-2pa.example", // decomposed, and with Ü
	} {
		w.want("", w.signUp("user"+string(rune('a'+i)), other))
	}
}

func TestService_MailTemplates(t *testing.T) {
	t.Parallel()
	w := open(t, "", func(o *engine.Options) {
		o.Signup.MailTemplates = fstest.MapFS{
			"verify.txt":   {Data: []byte("Subject: S\n\nHello {user}\n{link}")},
			"reset.de.txt": {Data: []byte("Subject: S\n\nHallo {user}\n{link}")},
		}
	})
	const email = "kim@example.com"
	w.want("", w.signUp("{link} x.example", email))
	if body := w.nextMail(email); !strings.HasPrefix(body, "Hello *link**x*example\nhttps://app.example/verify#") {
		t.Errorf("got %q", body)
	}
	w.want("", w.DB.Signup().RequestReset(mailtext.WithAcceptLanguage(t.Context(), "de"), client, email))
	if body := w.nextMail(email); !strings.HasPrefix(body, "Hallo") || !strings.Contains(body, "somebody else") {
		t.Errorf("got %q", body)
	}
}
