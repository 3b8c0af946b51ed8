package app

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// descriptorReserve is how many open files are kept for the store, the files of cold
// rows, the log and other nodes, where the system allows that many.
const descriptorReserve = 3000

// connectionsFor returns how many connections the server takes at most: what is wanted,
// less where the process may not have as many files open. A store that can't open its
// next file ends the process.
func connectionsFor(want int, files uint64) int {
	if files == 0 || files > math.MaxInt32 { // not known, or no limit
		return want
	}
	room := int(files) - min(descriptorReserve, int(files)/2)
	return max(1, min(want, room))
}

// groupMemory returns the memory limit of the control group of the process, 0 for none.
// https://docs.kernel.org/admin-guide/cgroup-v2.html has memory.max of version 2, which
// a parent may bound more tightly; version 1 has memory.limit_in_bytes.
func groupMemory(root, membership string) int64 {
	least := int64(0)
	look := func(file string) {
		text, err := os.ReadFile(file)
		if err != nil {
			return // another version, or no control groups at all
		}
		n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if err == nil && n > 0 && n < 1<<60 && (least == 0 || n < least) { // "max", or as good as none
			least = n
		}
	}
	text, err := os.ReadFile(membership)
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}
		below, file := "", "memory.max"
		if parts[1] != "" {
			if !strings.Contains(","+parts[1]+",", ",memory,") {
				continue
			}
			below, file = "memory", "memory.limit_in_bytes"
		}
		base := filepath.Join(root, below)
		for dir := parts[2]; ; dir = filepath.Dir(dir) {
			look(filepath.Join(base, dir, file))
			if dir == "/" || dir == "." {
				break
			}
		}
	}
	return least
}
