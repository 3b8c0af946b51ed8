//go:build !purego

package kernel

// Every arm64 processor that Go supports has the vector instructions that these use.

//go:noescape
func products(a, b string, sums *[3][lanes]float64)

//go:noescape
func squares(a, b string, sums *[lanes]float64)

//go:noescape
func dots(query []int16, rows []int8, out []int32)
