#include "textflag.h"

// func hasCLMUL() bool
TEXT ·hasCLMUL(SB), NOSPLIT, $0-1
	MOVL	$1, AX
	XORL	CX, CX
	CPUID
	BTL	$1, CX
	SETCS	ret+0(FP)
	RET

#define FOLD(lane, offset) \
	MOVO	lane, X5; \
	MOVOU	offset(SI), X6; \
	PCLMULQDQ	$0x00, X4, lane; \
	PCLMULQDQ	$0x11, X4, X5; \
	PXOR	X6, lane; \
	PXOR	X5, lane

// func fold(state *[64]byte, p []byte, low, high uint64)
TEXT ·fold(SB), NOSPLIT, $0-48
	MOVQ	state+0(FP), DI
	MOVQ	p_base+8(FP), SI
	MOVQ	p_len+16(FP), CX
	MOVQ	low+32(FP), X4
	MOVQ	high+40(FP), X5
	PUNPCKLQDQ	X5, X4
	MOVOU	0(DI), X0
	MOVOU	16(DI), X1
	MOVOU	32(DI), X2
	MOVOU	48(DI), X3

next:
	FOLD(X0, 0)
	FOLD(X1, 16)
	FOLD(X2, 32)
	FOLD(X3, 48)
	ADDQ	$64, SI
	SUBQ	$64, CX
	JGT	next

	MOVOU	X0, 0(DI)
	MOVOU	X1, 16(DI)
	MOVOU	X2, 32(DI)
	MOVOU	X3, 48(DI)
	RET
