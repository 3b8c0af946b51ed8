package chats_test

import (
	"archive/zip"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/importer"
	"github.com/kalamdb/kalamdb-go/cli/importer/chats"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// place is a server with the tables of the example chat.
type place struct {
	*testing.T
	server *testkit.Server
}

func TestImport_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	for name, test := range map[string]func(*place){
		"brings conversations of ChatGPT":     chatGPT,
		"brings a workspace of Slack":         slack,
		"refuses what it does not understand": refused,
	} {
		t.Run(name, func(t *testing.T) { test(&place{t, p.server}) })
	}
}

func newPlace(t *testing.T) *place {
	p := &place{t, testkit.Start(t)}
	p.server.Process(t) // the example names its tables
	root, err := testkit.Root()
	if err != nil {
		t.Fatal(err)
	}
	schema, err := os.ReadFile(filepath.Join(root, "examples/team-chat/migrations/0001_messages.sql"))
	if err != nil {
		t.Fatal(err)
	}
	testkit.Must(t, p.server.Root(), string(schema))
	return p
}

// write writes files below a new folder, by their paths.
func (p *place) write(files map[string]string) string {
	p.Helper()
	folder := p.TempDir()
	for name, content := range files {
		name = filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			p.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			p.Fatal(err)
		}
	}
	return folder
}

// pack writes a zip of files, by their paths.
func (p *place) pack(files map[string]string) string {
	p.Helper()
	name := filepath.Join(p.TempDir(), "export.zip")
	f, err := os.Create(name)
	if err != nil {
		p.Fatal(err)
	}
	z := zip.NewWriter(f)
	for name, content := range files {
		w, err := z.Create(name)
		if err != nil {
			p.Fatal(err)
		}
		if _, err := w.Write([]byte(content)); err != nil {
			p.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		p.Fatal(err)
	}
	if err := f.Close(); err != nil {
		p.Fatal(err)
	}
	return name
}

// run imports an export for a user, and returns what it did without the time that it took.
func (p *place) run(user, name string, service importer.Format) (chats.Report, error) {
	p.Helper()
	c, err := client.New(client.Options{URL: p.server.URL, User: blackbox.RootUser,
		Password: blackbox.RootPassword, As: user})
	if err != nil {
		p.Fatal(err)
	}
	defer c.Close()
	e, err := chats.Open(name, service)
	if err != nil {
		return chats.Report{}, err
	}
	if e == nil {
		p.Fatalf("%s is taken for rows", name)
	}
	defer e.Close()
	r, err := e.Import(p.Context(), chats.Options{Client: c, Table: "chat.messages"})
	r.Took = 0
	return r, err
}

// messages returns the messages of a user's groups as name of the group, sender, who wrote it there
// and text, in order.
func (p *place) messages(user string) (list []string) {
	p.Helper()
	as := p.server.Root().WithUser(user)
	names := make(map[string]string)
	for _, r := range testkit.Must(p, as, "SELECT id, name FROM system.groups").Strings() {
		names[r[0]] = r[1]
	}
	for _, r := range testkit.Must(p, as, "SELECT _owner, sender, COALESCE(JSON_UNQUOTE(JSON_EXTRACT("+
		"imported, '$.by')), '-'), text FROM chat.groups.messages ORDER BY id").Strings() {
		list = append(list, names[r[0]]+"|"+strings.Join(r[1:], "|"))
	}
	return list
}

func (p *place) want(user string, want ...string) {
	p.Helper()
	if got := p.messages(user); !reflect.DeepEqual(got, want) {
		p.Errorf("%s has\n%s\nwant\n%s", user, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// said is a node of a conversation of ChatGPT.
func said(id, parent, role, content, more string) string {
	return fmt.Sprintf(`%[1]q: {"id": %[1]q, "parent": %[2]q, "message": {"id": %[1]q,
		"author": {"role": %[3]q}, "content": %[4]s %[5]s}}`, id, parent, role, content, more)
}

func text(s string) string { return fmt.Sprintf(`{"content_type": "text", "parts": [%q]}`, s) }

// pancakes is a conversation with an answer that was asked for again, an image and steps of a tool.
func pancakes(current string) string {
	return `{"title": "It's pancakes", "create_time": 1700000000.5, "conversation_id": "c1",
		"current_node": "` + current + `", "mapping": {"root": {"id": "root", "message": null}, ` +
		strings.Join([]string{
			said("s", "root", "system", text("be nice"), `, "create_time": null`),
			said("q", "s", "user", text("How?"), `, "create_time": 1700000001.25`),
			said("old", "q", "assistant", text("No."), `, "create_time": 1700000002`),
			said("a", "q", "assistant", text("Flour & eggs"), `, "create_time": 1700000005`),
			said("t", "a", "assistant", text("search()"), `, "create_time": 1700000006, "recipient": "web"`),
			said("i", "t", "user", `{"content_type": "multimodal_text",
				"parts": [{"content_type": "image_asset_pointer"}, "Like this?"]}`, `, "create_time": 1700000004`),
			said("e", "i", "assistant", text("Yes"), `, "create_time": null`),
		}, ",") + `}}`
}

const old = `{"title": "", "create_time": 1500000000, "id": "c2", "current_node": "x", "mapping": {
	"x": {"message": {"author": {"role": "user"}, "create_time": 1500000000, "content": {"parts": ["hi"]}}}}}`

func chatGPT(p *place) {
	until := []string{"ChatGPT|ann|-|hi", "It's pancakes|ann|-|How?", "It's pancakes|ann|ChatGPT|Flour & eggs"}
	all := append(until[:3:3], "It's pancakes|ann|-|[image]\nLike this?", "It's pancakes|ann|ChatGPT|Yes")

	file := p.write(map[string]string{"my chats.json": "[" + pancakes("a") + "," + old + "]"})
	r, err := p.run("ann", filepath.Join(file, "my chats.json"), "")
	if err != nil || r.Rooms != 2 || r.Messages != 3 || r.There != 0 || len(r.Left) != 2 {
		p.Errorf("the first import: %+v, %v", r, err)
	}
	p.want("ann", until...)

	whole := "[" + pancakes("e") + "," + old + "]"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(whole)
	if err != nil {
		p.Fatal(err)
	}
	for name, path := range map[string]string{
		"a zip": p.pack(map[string]string{"conversations.json": whole, "user.json": "{}"}),
		"a folder that was packed again": p.pack(map[string]string{"mine/conversations-000.json": "[" + old + "]",
			"mine/conversations-001.json": "[" + pancakes("e") + "]", "__MACOSX/mine/._conversations-000.json": "x"}),
		"a folder, in UTF-16": p.write(map[string]string{"conversations.json": utf16}),
	} {
		user := strings.ReplaceAll(name, " ", "-")
		for _, who := range []string{user, "ann", "ann"} { // who has a part of it, and then all
			if _, err := p.run(who, path, ""); err != nil {
				p.Errorf("%s, for %s: %v", name, who, err)
			}
		}
		p.want("ann", all...)
		for i, m := range p.messages(user) {
			if want := strings.ReplaceAll(all[i], "|ann|", "|"+user+"|"); m != want {
				p.Errorf("%s: got %q, want %q", name, m, want)
			}
		}
	}
	testkit.WantRows(p, p.server.Root().WithUser("ann"), "SELECT COUNT(*) FROM system.groups", []string{"2"})

	group := testkit.Must(p, p.server.Root().WithUser("ann"),
		"SELECT group_id FROM chat.imports WHERE source = 'chatgpt/c1'").Strings()[0][0]
	testkit.Must(p, p.server.Root().WithUser("ann"), "DROP GROUP '"+group+"'")
	for range 2 { // a room that was dropped comes again, once
		if _, err := p.run("ann", p.write(map[string]string{"conversations.json": whole}), ""); err != nil {
			p.Fatal(err)
		}
		p.want("ann", all...)
	}
}

// workspace is an export of Slack with a channel and a direct message.
func workspace() map[string]string {
	return map[string]string{
		"users.json": `[{"id": "U1", "name": "ada", "profile": {"display_name": "", "real_name": "Ada"}},
			{"id": "U2", "name": "bob", "profile": {"display_name": "Bob"}}]`,
		"channels.json": `[{"id": "C1", "name": "général"}]`,
		"dms.json":      `[{"id": "D1", "members": ["U1", "U2"]}]`,
		"général/2016-03-01.json": `[
			{"type": "message", "subtype": "channel_join", "user": "U1", "text": "joined", "ts": "1456800000.000001"},
			{"type": "message", "user": "U1", "text": "Hi <@U2>, <http://x.org/a|this> &lt;3 &amp; <https://x.org>",
				"ts": "1456800001.000200"}]`,
		"général/2024-03-02.json": `[
			{"type": "message", "user": "U2", "text": "done", "ts": "1709337600.000100", "edited": {"user": "U2"},
				"thread_ts": "1456800001.000200", "files": [{"name": "plan.pdf"}]},
			{"type": "message", "subtype": "bot_message", "username": "ci", "text": "", "ts": "1709337600.000200",
				"attachments": [{"fallback": "built"}]}]`,
		"D1/2024-03-03.json": `[{"type": "message", "user": "U2", "text": "psst", "ts": "1709424000.000100"}]`,
	}
}

func slack(p *place) {
	want := []string{"général|sue|Ada|Hi @Bob, this (http://x.org/a) <3 & https://x.org",
		"général|sue|Bob|done\n[file plan.pdf]", "général|sue|ci|built", "Ada, Bob|sue|Bob|psst"}
	for range 2 {
		for _, path := range []string{p.write(workspace()), p.pack(workspace())} {
			r, err := p.run("sue", path, "")
			if err != nil || r.Rooms != 2 || r.Messages+r.There != 4 || len(r.Left) != 2 {
				p.Errorf("got %+v, %v", r, err)
			}
			p.want("sue", want...)
		}
	}
	testkit.WantRows(p, p.server.Root().WithUser("sue"), "SELECT a.text FROM chat.groups.messages a JOIN "+
		"chat.groups.messages b ON a.id = CAST(JSON_UNQUOTE(JSON_EXTRACT(b.imported, '$.thread')) AS SIGNED) "+
		"WHERE b.edited", []string{"Hi @Bob, this (http://x.org/a) <3 & https://x.org"})
}

func refused(p *place) {
	damaged := workspace()
	damaged["général/2024-03-02.json"] = `[{"type": "message", "ts": "1709337600.000100", "text": "cut`
	for name, c := range map[string]struct {
		path, user string
		service    importer.Format
		message    string
	}{
		"a file that was cut off": {p.write(map[string]string{"conversations.json": "[" + old + "," +
			pancakes("e")[:200]}), "eve", "", "the file is truncated"},
		"a day that was cut off": {p.write(damaged), "eve", "", "2024-03-02.json: "},
		"another code page": {p.write(map[string]string{"conversations.json": "[" +
			strings.Replace(old, "hi", "\xfc", 1) + "]"}), "eve", "", "invalid UTF-8"},
		"another service": {p.write(map[string]string{"conversations.json": `[{"uuid": "1"}]`}), "eve", "",
			"not a ChatGPT export"},
		"a folder of other files":   {p.write(map[string]string{"a.txt": "x"}), "eve", "", "channels.json"},
		"the wrong service":         {p.write(workspace()), "eve", chats.ChatGPT, "not a chatgpt export"},
		"nobody to have the groups": {p.write(workspace()), "", "", "--as"},
		"a file that isn't there":   {"nothing.zip", "eve", "", "no such file"},
		"a time that is none": {p.write(map[string]string{"conversations.json": "[" +
			strings.ReplaceAll(old, "1500000000", "1500000000000") + "]"}), "eve", "", "out-of-range timestamp"},
		"a zip that was not all sent": {p.write(map[string]string{"a.zip": "PK\x03\x04 and so on"}) + "/a.zip", "eve", "", "not a complete zip"},
	} {
		if _, err := p.run(c.user, c.path, c.service); err == nil || !strings.Contains(err.Error(), c.message) {
			p.Errorf("%s: got %v, want %q", name, err, c.message)
		} else if fault.Is(err, fault.Internal) {
			p.Errorf("%s: %v has no code", name, err)
		}
	}
	testkit.WantRows(p, p.server.Root().WithUser("eve"), "SELECT COUNT(*) FROM system.groups", []string{"0"})
}
