package results

// RecoveryFile is the path of the data file that make bench-recovery records.
const RecoveryFile = "docs/reference/benchmarks-recovery.json"

// RecoveryClients are the clients that the part recovery measures.
var RecoveryClients = []string{"TypeScript", "Python", "Go"}

// RecoveryEvent is a fault of the network, with the seconds in which clients should recover.
type RecoveryEvent struct {
	Name, Label, Until string
	Aim                float64
}

// RecoveryEvents are the events of the part recovery.
var RecoveryEvents = []RecoveryEvent{
	{"forget", "a firewall forgets the connections between nodes",
		"a write reaches an open live query", 10},
	{"address", "a node starts again at a new address", "a write and a new live query work there", 10},
	{"heal", "a node's partition of 60 s heals", "a write and a new live query work there", 5},
	{"subscriber", "a subscriber's node is cut off", "it gets a new row through another node", 10},
	{"hint", "a client's hinted machine vanishes", "a write succeeds", 10},
}

// Key returns the key of a client's figure.
func (e RecoveryEvent) Key(client string) string { return "recovery_" + e.Name + "_" + client }

// Recovery returns the seconds that each of the RecoveryClients took to recover from an event.
func (r Run) Recovery(e RecoveryEvent) (seconds []float64, _ error) {
	l := newLookup(r)
	for _, client := range RecoveryClients {
		seconds = append(seconds, l.get(e.Key(client)))
	}
	return seconds, l.missing
}

// WriteRecovery is Write for the part recovery.
func (r Run) WriteRecovery(path string) error {
	for _, e := range RecoveryEvents {
		if _, err := r.Recovery(e); err != nil {
			return err
		}
	}
	return r.save(path)
}
