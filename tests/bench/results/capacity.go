package results

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
)

// CapacityFile is the path of the data file with the results of make bench-cluster.
const CapacityFile = "docs/reference/benchmarks-capacity.json"

// The ways in which clients choose a node.
const (
	Random = "random"
	Hint   = "hint"
)

// Capacity is the cost of one mix on one cluster. Costs are microseconds of processor time for
// each operation of the whole cluster, and the medians of the rounds.
type Capacity struct {
	Mix    string `json:"mix"`
	Route  string `json:"route"`
	Nodes  int    `json:"nodes"`
	Shards int    `json:"shards"`
	Rate   int    `json:"rate"` // operations that were offered per second

	Single  float64 `json:"single_us"`
	All     float64 `json:"all_nodes_us"`
	Busiest float64 `json:"busiest_us"`
	// Ratio is the single server's cost divided by the busiest node's. Low and High are its range.
	Ratio float64 `json:"ratio"`
	Low   float64 `json:"low"`
	High  float64 `json:"high"`
	// FormerRatio is Ratio for a single server of the previous release, or 0 if none was measured.
	FormerRatio float64 `json:"former_ratio,omitempty"`
}

func compareCapacity(a, b Capacity) int {
	return cmp.Or(cmp.Compare(a.Mix, b.Mix), cmp.Compare(b.Route, a.Route),
		cmp.Compare(a.Nodes, b.Nodes))
}

// ReadCapacity returns the measurements in a file.
func ReadCapacity(path string) (list []Capacity, err error) {
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &list)
	}
	return list, err
}

// RecordCapacity adds a measurement to a file, replacing one of the same mix, route and size.
func RecordCapacity(path string, m Capacity) error {
	list, err := ReadCapacity(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	list = slices.DeleteFunc(list, func(old Capacity) bool { return compareCapacity(old, m) == 0 })
	list = append(list, m)
	slices.SortFunc(list, compareCapacity)
	data := []byte("[")
	for _, m := range list { // one on each line
		line, err := json.Marshal(m)
		if err != nil {
			return err
		}
		data = append(append(append(data, '\n'), line...), ',')
	}
	return os.WriteFile(path, append(data[:len(data)-1], "\n]\n"...), 0o644)
}
