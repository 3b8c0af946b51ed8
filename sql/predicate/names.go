package predicate

import (
	"fmt"
	"strconv"
)

// RenameDuplicates gives columns distinct names, because the rows of a live query are sent as
// objects. The last column with a name keeps it, and the others get a number. It returns a warning
// for each of those.
func RenameDuplicates(columns []Column) (warnings []string) {
	last := make(map[string]int, len(columns))
	for i := range columns {
		last[columns[i].Name] = i
	}
	numbers := make(map[string]int)
	for i := range columns {
		name := columns[i].Name
		if last[name] == i {
			continue
		}
		for taken := true; taken; _, taken = last[columns[i].Name] {
			numbers[name]++
			columns[i].Name = name + "_" + strconv.Itoa(numbers[name])
		}
		last[columns[i].Name] = i
		warnings = append(warnings, fmt.Sprintf("several columns are named %s, so column %d is "+
			"sent as %s; give it an alias", name, i+1, columns[i].Name))
	}
	return warnings
}
