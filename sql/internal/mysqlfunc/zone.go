package mysqlfunc

import (
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // the machine may have no time zone database

	"github.com/kalamdb/kalamdb-go/commons/timetext"
)

// zones caches the results of loadZone, including nil for unknown names, because loading a zone
// reads and parses a file.
var zones struct {
	sync.RWMutex
	byName map[string]*time.Location
}

const (
	maxZones    = 1024 // more than the time zone database has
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
	zones.RLock()
	l, cached := zones.byName[name]
	zones.RUnlock()
	if !cached {
		name = strings.Clone(name) // it may be part of a much larger string
		l = loadZone(name)
		zones.Lock()
		defer zones.Unlock()
		if zones.byName == nil || len(zones.byName) >= maxZones {
			zones.byName = make(map[string]*time.Location)
		}
		zones.byName[name] = l
	}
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
