package main_test

import (
	"strings"
	"testing"
)

func TestKalam_mcp_warns_if_it_defaults_to_root(t *testing.T) {
	t.Parallel()
	s := server(t)
	s.User("root", "wonder")
	k := newKalam(t, "KALAM_PASSWORD=wonder", "KALAM_TOKEN=")
	for user, wantWarning := range map[string]bool{"": true, "root": false, "alice": false} {
		out, errs, code := k.run("", "mcp", "--url", s.URL, "--user="+user)
		if code != 0 || out != "" || strings.Contains(errs, "logging in as root") != wantWarning {
			t.Errorf("user %q: exit %d, stdout %q, stderr %q", user, code, out, errs)
		}
	}
}

func TestKalam_mcp_refuses_to_act_for_a_user(t *testing.T) {
	t.Parallel()
	s := server(t)
	s.User("root", "wonder")
	k := newKalam(t, "KALAM_PASSWORD=wonder", "KALAM_TOKEN=")
	const request = `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`
	out, errs, code := k.run(request, "mcp", "--url", s.URL, "--user", "root", "--as", "alice")
	if code != 2 || out != "" || !strings.Contains(errs, "that user's token or API key in KALAM_TOKEN") {
		t.Errorf("exit %d, stdout %q, stderr %q", code, out, errs)
	}
}
