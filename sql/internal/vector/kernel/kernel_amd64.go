//go:build !purego

package kernel

import "golang.org/x/sys/cpu"

var hasAVX2 = cpu.X86.HasAVX2 && cpu.X86.HasFMA

func products(a, b string, sums *[3][lanes]float64) {
	if hasAVX2 {
		productsAVX2(a, b, sums)
	} else {
		productsPortable(a, b, sums)
	}
}

func squares(a, b string, sums *[lanes]float64) {
	if hasAVX2 {
		squaresAVX2(a, b, sums)
	} else {
		squaresPortable(a, b, sums)
	}
}

func dots(query []int16, rows []int8, out []int32) {
	if hasAVX2 {
		dotsAVX2(query, rows, out)
	} else {
		dotsPortable(query, rows, out)
	}
}

//go:noescape
func productsAVX2(a, b string, sums *[3][lanes]float64)

//go:noescape
func squaresAVX2(a, b string, sums *[lanes]float64)

//go:noescape
func dotsAVX2(query []int16, rows []int8, out []int32)
