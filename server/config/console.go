package config

// Console configures the web console.
type Console struct {
	Enabled bool
}

var consoleSettings = []Setting{
	{Section: "console", Key: "enabled", Default: "true",
		Doc: "Whether the server serves the web console at /console, and redirects / to it. The " +
			"console uses the public API with the rights of whoever signs in.",
		field: func(c *Config) any { return &c.Console.Enabled }},
}
