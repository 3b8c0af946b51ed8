package mailtext

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const maxFileBytes = 64 << 10

var (
	fileName = regexp.MustCompile(`^(verify|reset|reset_unproven|change|notice|code)` +
		`(?:\.([a-z]{2,3}(?:[-_][a-z0-9]{2,8})*))?\.txt$`)
	subjectLine = regexp.MustCompile(`^(?i:subject)[\pZ\t]*:[\pZ\t]*(\S.*)\n`)
	otherHeader = regexp.MustCompile(`^(?i:from|to|cc|bcc|reply-to|content-type):`)
	// placeholder also matches mistakes such as {{ .Link }}.
	placeholder = regexp.MustCompile(`\{+[^{}\n]*\}+`)
)

// Load reads and checks the files KIND.txt and KIND.LANGUAGE.txt in a folder. It ignores hidden
// files, editors' backups and a README, and refuses all others, which may be misspelled.
func Load(folder fs.FS) (Templates, error) {
	entries, err := fs.ReadDir(folder, ".")
	if err != nil {
		return Templates{}, fmt.Errorf("can't read the folder (%w); check its path and permissions", err)
	}
	t := Templates{make(map[Kind]map[string]template)}
	for _, entry := range entries {
		name := entry.Name()
		if name[0] == '.' || strings.HasSuffix(name, "~") || strings.HasPrefix(name, "README") {
			continue
		}
		if err := t.add(folder, name); err != nil {
			return Templates{}, fmt.Errorf("%s: %w", name, err)
		}
	}
	if len(t.byKind) == 0 {
		return Templates{}, errors.New("the folder has no templates; add a file such as verify.txt")
	}
	for language := range t.byKind[ResetUnproven] {
		if _, ok := t.byKind[Reset][language]; !ok && language != "" { // Reset determines the language
			return Templates{}, fmt.Errorf("reset_unproven.%s.txt needs reset.%[1]s.txt; add it", language)
		}
	}
	return t, nil
}

func (t Templates) add(folder fs.FS, name string) error {
	match := fileName.FindStringSubmatch(strings.ToLower(name))
	if match == nil || match[2] == "txt" {
		return errors.New("name the file KIND.txt or KIND.LANGUAGE.txt, such as verify.pt-BR.txt; the " +
			"kinds are verify, reset, reset_unproven, change, notice and code")
	}
	kind, language := Kind(match[1]), normalizeTag(match[2])
	if _, ok := t.byKind[kind][language]; ok {
		return errors.New("another file has the same kind and language; remove one")
	}
	data, err := fs.ReadFile(folder, name)
	if err != nil {
		return err
	}
	text, err := parse(string(data))
	if err != nil {
		return err
	}
	if t.byKind[kind] == nil {
		t.byKind[kind] = make(map[string]template)
	}
	t.byKind[kind][language] = text
	return text.checkPlaceholders(kind)
}

func parse(text string) (template, error) {
	if len(text) > maxFileBytes {
		return template{}, fmt.Errorf("the file is larger than %d KiB; shorten it", maxFileBytes>>10)
	}
	text = strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n").Replace(text)
	isBinary := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }
	if !utf8.ValidString(text) || strings.ContainsFunc(text, isBinary) {
		return template{}, errors.New("the file has another encoding or control characters; save it " +
			"as plain text in UTF-8")
	}
	text = strings.TrimSpace(text)
	match := subjectLine.FindStringSubmatch(text)
	if match == nil {
		return template{}, errors.New(`write a line such as "Subject: Welcome", and the text below it`)
	}
	if header := otherHeader.FindString(text[len(match[0]):]); header != "" {
		return template{}, fmt.Errorf("only the header Subject can be set; remove %q", header)
	}
	return template{strings.TrimSpace(match[1]), strings.TrimSpace(text[len(match[0]):]) + "\n"}, nil
}

func (t template) checkPlaceholders(kind Kind) error {
	allowed := placeholder.FindAllString(Templates{}.find(kind, "").body, -1)
	for _, name := range placeholder.FindAllString(t.subject+"\n"+t.body, -1) {
		if !slices.Contains(allowed, name) {
			return fmt.Errorf("unknown placeholder %.40q; use only %s", name, strings.Join(allowed, " and "))
		}
	}
	for _, name := range allowed {
		if name != "{user}" && !strings.Contains(t.body, name) {
			return fmt.Errorf("the text has no %s; add it on a line of its own", name)
		}
	}
	return nil
}
