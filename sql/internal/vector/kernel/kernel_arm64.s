//go:build !purego

#include "textflag.h"

// Every loop runs at least once: the callers pass no empty input.

// Go's assembler lacks these instructions. The arguments are numbers of vector registers, the
// destination last. Names that end in 2 read the upper half of their sources.
#define FCVTL(n, d) WORD $(0x0E617800 | (n<<5) | d) // 2 float32 to 2 float64
#define FCVTL2(n, d) WORD $(0x4E617800 | (n<<5) | d)
#define FADD2D(m, n, d) WORD $(0x4E60D400 | (m<<16) | (n<<5) | d)
#define FSUB2D(m, n, d) WORD $(0x4EE0D400 | (m<<16) | (n<<5) | d)
#define FMUL2D(m, n, d) WORD $(0x6E60DC00 | (m<<16) | (n<<5) | d)
#define SXTL(n, d) WORD $(0x0F08A400 | (n<<5) | d) // 8 int8 to 8 int16
#define SXTL2(n, d) WORD $(0x4F08A400 | (n<<5) | d)
#define SMLAL(m, n, d) WORD $(0x0E608000 | (m<<16) | (n<<5) | d) // add 4 products of int16
#define SMLAL2(m, n, d) WORD $(0x4E608000 | (m<<16) | (n<<5) | d)

#define ZERO(a, b, c, d) \
	VEOR a.B16, a.B16, a.B16 \
	VEOR b.B16, b.B16, b.B16 \
	VEOR c.B16, c.B16, c.B16 \
	VEOR d.B16, d.B16, d.B16

// LOAD_GROUP reads eight floats at R0 into V16-V19, and eight at R1 into V20-V23.
#define LOAD_GROUP \
	VLD1.P 32(R0), [V12.S4, V13.S4] \
	VLD1.P 32(R1), [V14.S4, V15.S4] \
	FCVTL(12, 16) \
	FCVTL2(12, 17) \
	FCVTL(13, 18) \
	FCVTL2(13, 19) \
	FCVTL(14, 20) \
	FCVTL2(14, 21) \
	FCVTL(15, 22) \
	FCVTL2(15, 23)

#define ADD_PRODUCTS(x, y, xy, xx, yy) \
	VFMLA x.D2, y.D2, xy.D2 \
	VFMLA x.D2, x.D2, xx.D2 \
	VFMLA y.D2, y.D2, yy.D2

#define ADD_SQUARE(x, y, sum) \
	FSUB2D(y, x, x) \
	FMUL2D(x, x, x) \
	FADD2D(x, sum, sum)

// func products(a, b string, sums *[3][lanes]float64)
TEXT ·products(SB), NOSPLIT, $0-40
	MOVD a_base+0(FP), R0
	MOVD a_len+8(FP), R2
	MOVD b_base+16(FP), R1
	MOVD sums+32(FP), R3
	ZERO(V0, V1, V2, V3)
	ZERO(V4, V5, V6, V7)
	ZERO(V8, V9, V10, V11)

group:
	LOAD_GROUP
	ADD_PRODUCTS(V16, V20, V0, V4, V8)
	ADD_PRODUCTS(V17, V21, V1, V5, V9)
	ADD_PRODUCTS(V18, V22, V2, V6, V10)
	ADD_PRODUCTS(V19, V23, V3, V7, V11)
	SUBS $32, R2
	BNE  group

	VST1.P [V0.D2, V1.D2, V2.D2, V3.D2], 64(R3)
	VST1.P [V4.D2, V5.D2, V6.D2, V7.D2], 64(R3)
	VST1   [V8.D2, V9.D2, V10.D2, V11.D2], (R3)
	RET

// func squares(a, b string, sums *[lanes]float64)
TEXT ·squares(SB), NOSPLIT, $0-40
	MOVD a_base+0(FP), R0
	MOVD a_len+8(FP), R2
	MOVD b_base+16(FP), R1
	MOVD sums+32(FP), R3
	ZERO(V0, V1, V2, V3)

group:
	LOAD_GROUP
	ADD_SQUARE(16, 20, 0)
	ADD_SQUARE(17, 21, 1)
	ADD_SQUARE(18, 22, 2)
	ADD_SQUARE(19, 23, 3)
	SUBS $32, R2
	BNE  group

	VST1 [V0.D2, V1.D2, V2.D2, V3.D2], (R3)
	RET

// func dots(query []int16, rows []int8, out []int32)
TEXT ·dots(SB), NOSPLIT, $0-72
	MOVD query_base+0(FP), R4
	MOVD query_len+8(FP), R5
	MOVD rows_base+24(FP), R0
	MOVD out_base+48(FP), R3
	MOVD out_len+56(FP), R6

row:
	MOVD R4, R1
	MOVD R5, R2
	ZERO(V0, V1, V2, V3)

block:
	VLD1.P 32(R0), [V4.B16, V5.B16]
	VLD1.P 64(R1), [V16.H8, V17.H8, V18.H8, V19.H8]
	SXTL(4, 20)
	SXTL2(4, 21)
	SXTL(5, 22)
	SXTL2(5, 23)
	SMLAL(16, 20, 0)
	SMLAL2(16, 20, 1)
	SMLAL(17, 21, 2)
	SMLAL2(17, 21, 3)
	SMLAL(18, 22, 0)
	SMLAL2(18, 22, 1)
	SMLAL(19, 23, 2)
	SMLAL2(19, 23, 3)
	SUBS   $32, R2
	BNE    block

	// Add the sixteen partial sums.
	VADD   V1.S4, V0.S4, V0.S4
	VADD   V3.S4, V2.S4, V2.S4
	VADD   V2.S4, V0.S4, V0.S4
	VADDV  V0.S4, V0
	VMOV   V0.S[0], R7
	MOVW.P R7, 4(R3)
	SUBS   $1, R6
	BNE    row

	RET
