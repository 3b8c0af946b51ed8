package mux

import "testing"

func TestParseNodeURL(t *testing.T) {
	for text, want := range map[string]string{
		"HTTPS://DB1.example:443/": "https://db1.example", "http://db1:8080/Kalam//": "http://db1:8080/Kalam",
		"http://[::1]:80": "http://[::1]", "http://db1:443": "http://db1:443",
		"": "", "db1:8080": "", "ftp://db1": "", "http://:80": "", "http://ana@db1": "", "http://db1?": "",
		"http://db1#a": "", "http://db1/a b": "", "http://db1/\r\n": "", "http://d\u00e9": "", "http://db1:x": "",
	} {
		got := ""
		if u, ok := ParseNodeURL(text); ok {
			got = u.String()
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
