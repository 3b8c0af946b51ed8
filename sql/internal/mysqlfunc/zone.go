package mysqlfunc

import (
	"strings"
	"time"
	_ "time/tzdata" // the machine may have no time zone database

	"github.com/kalamdb/kalamdb-go/commons/timetext"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
)

// zones caches the results of loadZone, including nil for unknown names, because loading a zone
// reads and parses a file.
var zones = textcache.New[string](textcache.Options[*time.Location]{Bytes: 4 << 20,
	Size: func(*time.Location) int { return zoneBytes }})

const (
	zoneBytes   = 5 << 10 // of a zone with a long history
	maxZoneName = 64
)

// Zone returns the time zone with a name such as Europe/Paris, or with an offset such as +02:00.
func Zone(name string) (*time.Location, bool) { return zone(name) }

// zone finds a time zone by its name, or by an offset such as +02:00.
func zone(name string) (*time.Location, bool) {
	switch {
	case strings.EqualFold(name, "UTC"), name == "+00:00", strings.EqualFold(name, "SYSTEM"):
		return time.UTC, true
	case name == "", len(name) > maxZoneName, strings.EqualFold(name, "local"):
		return nil, false
	}
	l, _ := zones.Load("", name, func(name string) (*time.Location, error) {
		return loadZone(name), nil
	})
	return l, l != nil
}

// loadZone returns nil if there is no such zone.
func loadZone(name string) *time.Location {
	if d, ok := timetext.Offset(name); ok && strings.Contains(name, ":") {
		return time.FixedZone("", int(d/time.Second))
	}
	l, err := time.LoadLocation(name)
	if err != nil {
		return nil
	}
	return l
}
