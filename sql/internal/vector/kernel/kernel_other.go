//go:build purego || !(amd64 || arm64)

package kernel

func products(a, b string, sums *[3][lanes]float64) { productsPortable(a, b, sums) }

func squares(a, b string, sums *[lanes]float64) { squaresPortable(a, b, sums) }

func dots(query []int16, rows []int8, out []int32) { dotsPortable(query, rows, out) }
