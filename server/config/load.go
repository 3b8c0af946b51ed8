package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Names that the outside uses.
const (
	FileName  = "kalamdb.toml" // looked for next to the binary
	EnvPrefix = "KALAMDB_"     // of every environment twin
)

// Source says where a value came from.
type Source string

// The sources, from weakest to strongest.
const (
	FromDefault Source = "default"
	FromFile    Source = "file"
	FromEnv     Source = "environment"
)

// Input is what Load reads. The caller takes it from the process.
type Input struct {
	File    string   // named by --config; "" looks for FileName in Home
	Environ []string // as os.Environ gives it
	Home    string   // folder of the binary; see Home
	Dir     string   // working folder, for relative paths in the environment
}

// Loaded is a configuration and how it came to be.
type Loaded struct {
	Config
	File     string   // the file that was read, "" for none
	Warnings []string // what an operator should know of the settings
	sources  map[string]Source
	lines    map[string]int // of the file, by name of the setting
}

// Source returns where the value of the setting called name came from.
func (l *Loaded) Source(name string) Source {
	if s, ok := l.sources[name]; ok {
		return s
	}
	return FromDefault
}

// Home returns the folder of the running binary, with symlinks resolved.
func Home() (string, error) {
	exe, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find the running binary: %w", err)
	}
	if exe, err = filepath.EvalSymlinks(exe); err != nil {
		return "", fmt.Errorf("find the running binary: %w", err)
	}
	return filepath.Dir(exe), nil
}

// Load returns the effective configuration: defaults, then the file, then the
// environment. Every error is a fault of code InvalidParameter that names the
// file and line, or the variable.
func Load(in Input) (*Loaded, error) {
	l := &Loaded{sources: make(map[string]Source), lines: make(map[string]int)}
	if err := l.defaults(in.Home); err != nil {
		return nil, err
	}
	if err := l.readFile(in); err != nil {
		return nil, err
	}
	if err := l.readEnv(in); err != nil {
		return nil, err
	}
	if err := l.applySignupDefaults(); err != nil {
		return nil, err
	}
	if err := l.validate(in); err != nil {
		return nil, err
	}
	return l, nil
}

func (l *Loaded) defaults(home string) error {
	for _, s := range table {
		text := s.Default
		if text == "" {
			continue
		}
		if s.Path {
			text = absolute(text, home)
		}
		if err := s.set(&l.Config, text); err != nil {
			return fault.New(fault.Internal, "invalid default for %s: %v", s.Name(), err)
		}
	}
	return nil
}

func (l *Loaded) readFile(in Input) error {
	path := in.File
	if path == "" {
		path = filepath.Join(in.Home, FileName)
		l.warnOfIgnoredFile(filepath.Join(in.Dir, FileName), path)
	}
	path = absolute(path, in.Dir)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && in.File == "" {
		return nil
	}
	if err != nil {
		return fault.Wrap(fault.InvalidParameter, err, "can't read config file %s", path)
	}
	l.File = path
	return parseFile(path, string(text), func(s Setting, text string, line int) error {
		if s.Path && text != "" {
			text = l.place(s, text, filepath.Dir(path), in)
		}
		l.sources[s.Name()], l.lines[s.Name()] = FromFile, line
		return s.set(&l.Config, text)
	})
}

// warnOfIgnoredFile warns if the working folder has a config file that is not the default one.
func (l *Loaded) warnOfIgnoredFile(path, defaultPath string) {
	found, err := os.Stat(path)
	if err != nil {
		return
	}
	if used, err := os.Stat(defaultPath); err != nil || !os.SameFile(found, used) {
		l.Warnings = append(l.Warnings, fmt.Sprintf("%s is ignored, because the server looks only next "+
			"to its binary; to use it, start with --config %s", path, FileName))
	}
}

// Kubernetes sets variables in every container for each Service of its namespace
// (https://kubernetes.io/docs/concepts/services-networking/service/, "Environment variables"), so
// any Service called kalamdb or kalamdb-something adds some with our prefix.
var (
	// serviceVariable matches the names that no setting has.
	serviceVariable = regexp.MustCompile(`^KALAMDB_(PORT|([A-Z0-9_]*_)?` +
		`(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?))$`)
	// serviceAddress matches NAME_PORT by its value. For the Service kalamdb-server, that is also
	// the variable of server.port.
	serviceAddress = regexp.MustCompile(`^[A-Z0-9_]+_PORT=(tcp|udp|sctp)://`)
)

func (l *Loaded) readEnv(in Input) error {
	twins := make(map[string]Setting, len(table))
	for _, s := range table {
		twins[s.Env()] = s
	}
	for _, entry := range in.Environ {
		name, text, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(name, EnvPrefix) {
			continue
		}
		s, ok := twins[name]
		if serviceAddress.MatchString(entry) || !ok && serviceVariable.MatchString(name) {
			continue
		}
		if !ok {
			return fault.New(fault.InvalidParameter,
				"unknown environment variable %s%s", name, suggest(name, envNames()))
		}
		if s.Path && text != "" {
			text = l.place(s, text, in.Dir, in)
		}
		if err := s.set(&l.Config, text); err != nil {
			return fault.New(fault.InvalidParameter,
				"environment variable %s: %s", name, s.complaint(err))
		}
		l.sources[s.Name()] = FromEnv
	}
	return nil
}

// complaint keeps the text of a secret out of a message.
func (s Setting) complaint(err error) string {
	if s.Secret {
		return "invalid value (not shown because it is a secret)"
	}
	return err.Error()
}

func envNames() []string {
	names := make([]string, len(table))
	for i, s := range table {
		names[i] = s.Env()
	}
	return names
}
