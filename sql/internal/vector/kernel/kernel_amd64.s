//go:build !purego

#include "textflag.h"

// Every loop runs at least once: the callers pass no empty input.

// func productsAVX2(a, b string, sums *[3][lanes]float64)
TEXT ·productsAVX2(SB), NOSPLIT, $0-40
	MOVQ   a_base+0(FP), SI
	MOVQ   a_len+8(FP), CX
	MOVQ   b_base+16(FP), DI
	MOVQ   sums+32(FP), DX
	VXORPD Y0, Y0, Y0
	VXORPD Y1, Y1, Y1
	VXORPD Y2, Y2, Y2
	VXORPD Y3, Y3, Y3
	VXORPD Y4, Y4, Y4
	VXORPD Y5, Y5, Y5

group:
	VCVTPS2PD   (SI), Y6
	VCVTPS2PD   16(SI), Y7
	VCVTPS2PD   (DI), Y8
	VCVTPS2PD   16(DI), Y9
	VFMADD231PD Y6, Y8, Y0
	VFMADD231PD Y7, Y9, Y1
	VFMADD231PD Y6, Y6, Y2
	VFMADD231PD Y7, Y7, Y3
	VFMADD231PD Y8, Y8, Y4
	VFMADD231PD Y9, Y9, Y5
	ADDQ        $32, SI
	ADDQ        $32, DI
	SUBQ        $32, CX
	JNZ         group

	VMOVUPD Y0, (DX)
	VMOVUPD Y1, 32(DX)
	VMOVUPD Y2, 64(DX)
	VMOVUPD Y3, 96(DX)
	VMOVUPD Y4, 128(DX)
	VMOVUPD Y5, 160(DX)
	VZEROUPPER
	RET

// func squaresAVX2(a, b string, sums *[lanes]float64)
TEXT ·squaresAVX2(SB), NOSPLIT, $0-40
	MOVQ   a_base+0(FP), SI
	MOVQ   a_len+8(FP), CX
	MOVQ   b_base+16(FP), DI
	MOVQ   sums+32(FP), DX
	VXORPD Y0, Y0, Y0
	VXORPD Y1, Y1, Y1

group:
	VCVTPS2PD (SI), Y2
	VCVTPS2PD 16(SI), Y3
	VCVTPS2PD (DI), Y4
	VCVTPS2PD 16(DI), Y5
	VSUBPD    Y4, Y2, Y2
	VSUBPD    Y5, Y3, Y3
	VMULPD    Y2, Y2, Y2
	VMULPD    Y3, Y3, Y3
	VADDPD    Y2, Y0, Y0
	VADDPD    Y3, Y1, Y1
	ADDQ      $32, SI
	ADDQ      $32, DI
	SUBQ      $32, CX
	JNZ       group

	VMOVUPD Y0, (DX)
	VMOVUPD Y1, 32(DX)
	VZEROUPPER
	RET

// func dotsAVX2(query []int16, rows []int8, out []int32)
TEXT ·dotsAVX2(SB), NOSPLIT, $0-72
	MOVQ query_base+0(FP), R8
	MOVQ query_len+8(FP), R9
	MOVQ rows_base+24(FP), SI
	MOVQ out_base+48(FP), DX
	MOVQ out_len+56(FP), BX

row:
	MOVQ  R8, DI
	MOVQ  R9, CX
	VPXOR Y0, Y0, Y0
	VPXOR Y1, Y1, Y1

block:
	PREFETCHT0 1024(SI)
	VPMOVSXBW  (SI), Y2
	VPMOVSXBW  16(SI), Y3
	VPMADDWD   (DI), Y2, Y2
	VPMADDWD   32(DI), Y3, Y3
	VPADDD     Y2, Y0, Y0
	VPADDD     Y3, Y1, Y1
	ADDQ       $32, SI
	ADDQ       $64, DI
	SUBQ       $32, CX
	JNZ        block

	// Add the sixteen partial sums.
	VPADDD       Y1, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VPADDD       X1, X0, X0
	VPSHUFD      $0x4E, X0, X1
	VPADDD       X1, X0, X0
	VPSHUFD      $0xB1, X0, X1
	VPADDD       X1, X0, X0
	VMOVD        X0, AX
	MOVL         AX, (DX)
	ADDQ         $4, DX
	DECQ         BX
	JNZ          row

	VZEROUPPER
	RET
