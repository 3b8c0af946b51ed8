package model

import (
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

const (
	maxOptionBytes = 16 << 10
	maxMaxTokens   = 10_000_000
)

func invalid(format string, args ...any) error {
	return fault.New(fault.InvalidParameter, format, args...)
}

// Configure applies the options of CREATE or ALTER MODEL to d, and checks the result. An empty
// value removes an option.
func (s *Service) Configure(d *Definition, options map[string]string) (err error) {
	before := d.origin()
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if err := d.set(name, options[name]); err != nil {
			return err
		}
	}
	if d.API == "" || d.URL == "" || d.RemoteName == "" {
		return invalid("a model needs the options api, url and name")
	}
	if err := d.endpoint(options["secret"]).Validate(); err != nil {
		return invalid("%s", err)
	}
	if err := s.checkHost(d); err != nil {
		return err
	}
	switch secret, given := options["secret"]; {
	case !given && d.Sealed != nil && d.origin() != before:
		return invalid("the secret of model %s was given for %s, and the new url has another host or "+
			"scheme; set secret in the same statement, or remove it with secret = ''", d.Name, before)
	case given && secret == "":
		d.Sealed = nil
	case given:
		d.Sealed, err = s.deps.Sealer.Seal(secret, d.SealLabel())
	}
	return err
}

// set checks an option, and stores it unless it is the secret.
func (d *Definition) set(name, text string) (err error) {
	if len(text) > maxOptionBytes {
		return invalid("option %s is longer than %d bytes", name, maxOptionBytes)
	}
	switch name {
	case "api":
		d.API = strings.ToLower(text)
	case "url":
		d.URL = text
	case "name":
		d.RemoteName = text
	case "dimensions":
		d.Dimensions, err = parseCount(name, text, value.MaxEmbedding)
	case "max_tokens":
		d.MaxTokens, err = parseCount(name, text, maxMaxTokens)
	case "daily_tokens":
		d.DailyTokens, err = parseCount(name, text, math.MaxInt)
	case "options":
		d.Options = text
	case "headers":
		d.Headers = text
	case "query":
		d.Query = text
	}
	return err
}

func parseCount(name, text string, limit int) (int, error) {
	if text == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > limit {
		return 0, invalid("option %s must be a whole number from 1 to %d", name, limit)
	}
	return n, nil
}

// checkHost refuses a model whose host the server may not call.
func (s *Service) checkHost(d *Definition) error {
	u, err := url.Parse(d.URL)
	if err != nil {
		return invalid("the url of model %s is not valid; set it again", d.Name)
	}
	if ok, _ := s.deps.Hosts.Allows(u); !ok {
		return fault.New(fault.PermissionDenied, "the server is not allowed to call %.260s; add it "+
			"to flows.hosts in the server's configuration", u.Host)
	}
	return nil
}
