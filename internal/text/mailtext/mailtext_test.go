package mailtext_test

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/kalamdb/kalamdb-go/internal/text/mailtext"
)

// load takes pairs of a file's name and its text.
func load(files ...string) (mailtext.Templates, error) {
	folder := fstest.MapFS{".DS_Store": {}, "README.md": {}}
	for i := 0; i < len(files); i += 2 {
		folder[files[i]] = &fstest.MapFile{Data: []byte(files[i+1])}
	}
	return mailtext.Load(folder)
}

func mustLoad(t testing.TB, files ...string) mailtext.Templates {
	t.Helper()
	templates, err := load(files...)
	if err != nil {
		t.Fatal(err)
	}
	return templates
}

const greeting = "Subject: Grüße, {user}\n\nÖffne:\n{link}\n"

func TestLoad_editors(t *testing.T) {
	for _, text := range []string{
		greeting, "\ufeff" + strings.ReplaceAll(greeting, "\n", "\r\n"), strings.ReplaceAll(greeting, "\n", "\r"),
		"\nsubject : Grüße, {user} \nÖffne:\n{link}",
	} {
		subject, body := mustLoad(t, "Verify.TXT", text).Render(mailtext.Verify, "fr", mailtext.Values{User: "{link}", Link: "L"})
		if subject != "Grüße, {link}" || body != "Öffne:\nL\n" {
			t.Errorf("%q: got %q, %q", text, subject, body)
		}
	}
}

func TestLoad_mistakes(t *testing.T) {
	for want, files := range map[string][]string{
		"no templates":           nil,
		"verify.html: name":      {"verify.html", greeting},
		"verify.txt.txt: name":   {"verify.txt.txt", greeting},
		"same kind and language": {"verify.pt-BR.txt", greeting, "verify.pt_br.txt", greeting},
		"needs reset.de.txt":     {"reset_unproven.de.txt", greeting},
		"UTF-8":                  {"verify.txt", greeting + "\xfc"},
		"control characters":     {"verify.txt", "S\x00u\x00"},
		"64 KiB":                 {"verify.txt", strings.Repeat(greeting, 2000)},
		"Subject:":               {"verify.txt", "Subject: \n\nOpen\n{link}"},
		`"{{link}}"`:             {"verify.txt", greeting + "{{link}}"},
		"use only {user}":        {"notice.txt", greeting},
		"no {link}":              {"reset_unproven.txt", "Subject: {link}\n\nHello"},
		`remove "From:"`:         {"code.txt", "Subject: Code\nFrom: a@example.com\n\n{code}"},
		"no {code}":              {"code.txt", "Subject: Code\n\nHello"},
	} {
		if _, err := load(files...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTemplates_Language(t *testing.T) {
	templates := mustLoad(t, "verify.de.txt", greeting, "verify.de-CH.txt", greeting, "verify.pt_BR.txt", greeting, "reset.fr.txt", greeting,
		"verify.zh-Hans.txt", greeting, "verify.zh-Hant.txt", greeting)
	for header, want := range map[string]string{
		"": "", "*": "", "de-AT": "de", "DE-ch": "de-ch", "pt": "pt-br", "fr, de;q=0.5": "de", "en-US,de;q=0.9": "",
		"de;q=0.2, pt ; q=0.8": "pt-br", "de,pt": "de", "de;q=0": "", "de;q=NaN": "", "d,-,;,../de": "", "zh-TW": "zh-hant",
	} {
		if got := templates.Language(mailtext.WithAcceptLanguage(t.Context(), header), mailtext.Verify); got != want {
			t.Errorf("%q: got %q, want %q", header, got, want)
		}
	}
}

func TestTemplates_Render_unproven(t *testing.T) {
	templates := mustLoad(t, "reset.de.txt", greeting, "reset.fr.txt", greeting, "reset_unproven.fr.txt", greeting+"Attention")
	for language, want := range map[string]string{"": "somebody else", "de": "Öffne:\nL\n\nThis account has not proven", "fr": "Attention"} {
		if _, body := templates.Render(mailtext.ResetUnproven, language, mailtext.Values{Link: "L"}); !strings.Contains(body, want) {
			t.Errorf("%q: got %q, want %q", language, body, want)
		}
	}
}
