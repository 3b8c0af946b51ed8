// Package costs defines the results of make bench-cluster, and the file from which
// tests/bench/scale computes the figures in the docs.
package costs

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
)

// The ways in which clients choose a node.
const (
	Random = "random"
	Hint   = "hint"
)

// Measurement is the cost of one mix on one cluster. Costs are microseconds of processor time for
// each operation of the whole cluster, and the medians of the rounds.
type Measurement struct {
	Mix    string `json:"mix"`
	Route  string `json:"route"`
	Nodes  int    `json:"nodes"`
	Shards int    `json:"shards"`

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

func compare(a, b Measurement) int {
	return cmp.Or(cmp.Compare(a.Mix, b.Mix), cmp.Compare(b.Route, a.Route),
		cmp.Compare(a.Shards, b.Shards), cmp.Compare(a.Nodes, b.Nodes))
}

// Read returns the measurements in a file.
func Read(path string) (list []Measurement, err error) {
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &list)
	}
	return list, err
}

// Record adds a measurement to a file, in place of an earlier one of the same mix and cluster.
func Record(path string, m Measurement) error {
	list, err := Read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	list = slices.DeleteFunc(list, func(old Measurement) bool { return compare(old, m) == 0 })
	list = append(list, m)
	slices.SortFunc(list, compare)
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
