package localserver

import (
	"fmt"
	"strings"
)

// Settings returns what kalamdb-server config print reports for a project, by names such as
// server.port. Each value is in TOML's syntax, and may be followed by a comment.
func Settings(project string) (map[string]string, error) {
	cmd, err := (&Options{Project: project, Port: ConfiguredPort}).command("")
	if err != nil {
		return nil, err
	}
	cmd.Args = append(cmd.Args, "config", "print")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("read the settings: %w: %s", err, out)
	}
	settings, section := make(map[string]string), ""
	for line := range strings.Lines(string(out)) {
		if strings.HasPrefix(line, "[") {
			section = strings.Trim(line, "[]\n")
		} else if name, value, ok := strings.Cut(line, " = "); ok {
			settings[section+"."+name] = value
		}
	}
	return settings, nil
}
