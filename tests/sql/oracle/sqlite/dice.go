package sqlite

import "math/rand/v2"

// dice are what a generator chooses by.
type dice struct{ *rand.Rand }

func (d dice) one(in int) bool { return d.IntN(in) == 0 }

func (d dice) pick(list ...string) string { return list[d.IntN(len(list))] }
