package config

import "github.com/kalamdb/kalamdb-go/internal/outbound"

// Flows is about the calls that flows make.
type Flows struct {
	Hosts  []string
	Secret string

	PushHosts   []string
	PushContact string
}

func (f *Flows) secretDecodes() bool {
	_, ok := outbound.SigningKeys(f.Secret)
	return ok
}

var flowSettings = []Setting{
	{Section: "flows", Key: "hosts", Default: "",
		Doc: "Comma-separated list of hosts that flow steps and models may call, such as " +
			"api.example.com, *.example.com, localhost:8080. If empty, no calls are allowed.",
		field: func(c *Config) any { return &c.Flows.Hosts }},
	{Section: "flows", Key: "secret", Secret: true, Default: "",
		Doc: "Secret used to sign the HTTP calls of flows as webhooks (standardwebhooks.com), so " +
			"that the receiver can verify the sender. The format is whsec_ followed by at least 24 bytes " +
			"in base64; the prefix and padding are optional. During a rotation, give two secrets " +
			"with their prefixes and a space between them. If empty, calls are not signed.",
		field: func(c *Config) any { return &c.Flows.Secret }},
	{Section: "flows", Key: "push_hosts", Default: "",
		Doc: "Comma-separated list of the push services that users may subscribe with, in the form " +
			"of flows.hosts. For all major browsers: fcm.googleapis.com, jmt17.google.com, " +
			"*.push.services.mozilla.com, *.push.apple.com, *.notify.windows.com. If empty, " +
			"flows.hosts applies, but only with HTTPS and public addresses.",
		field: func(c *Config) any { return &c.Flows.PushHosts }},
	{Section: "flows", Key: "push_contact", Default: "",
		Doc: "Email address or https URL at which push services can reach you, such as " +
			"mailto:ops@example.com. If empty, they get the URL of the KalamDB project.",
		field: func(c *Config) any { return &c.Flows.PushContact }},
}
