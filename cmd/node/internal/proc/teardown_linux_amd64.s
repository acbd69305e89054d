#include "textflag.h"

#define SYS_read		0
#define SYS_rt_sigprocmask	14
#define SYS_dup2		33
#define SYS_nanosleep		35
#define SYS_clone		56
#define SYS_prctl		157
#define SYS_exit_group		231
#define SYS_close_range		436

#define SIG_SETMASK	2
#define CLONE_VM	0x100
#define PR_SET_NAME	15

DATA keeperName<>+0(SB)/8, $"memory-k"
DATA keeperName<>+8(SB)/8, $"eeper\x00\x00\x00"
GLOBL keeperName<>(SB), RODATA, $16

DATA keeperDelay<>+0(SB)/8, $0
DATA keeperDelay<>+8(SB)/8, $100000000
GLOBL keeperDelay<>(SB), RODATA, $16

// func cloneKeeper(fd int) (pid int)
//
// The child shares all memory, this goroutine's stack included. So it writes to none, and inherits a mask that blocks
// every signal: a handler of the runtime must never run in it.
TEXT ·cloneKeeper(SB), NOSPLIT, $16-16
	MOVQ	fd+0(FP), R12

	MOVQ	$-1, 0(SP)
	MOVQ	$SIG_SETMASK, DI
	LEAQ	0(SP), SI
	LEAQ	8(SP), DX	// the previous mask
	MOVQ	$8, R10
	MOVQ	$SYS_rt_sigprocmask, AX
	SYSCALL

	MOVQ	$CLONE_VM, DI
	XORL	SI, SI
	XORL	DX, DX
	XORL	R10, R10
	XORL	R8, R8
	MOVQ	$SYS_clone, AX
	SYSCALL
	TESTQ	AX, AX
	JEQ	child
	MOVQ	AX, pid+8(FP)

	MOVQ	$SIG_SETMASK, DI
	LEAQ	8(SP), SI
	XORL	DX, DX
	MOVQ	$8, R10
	MOVQ	$SYS_rt_sigprocmask, AX
	SYSCALL
	RET

child:
	MOVQ	R12, DI	// dup2(fd, 0)
	XORL	SI, SI
	MOVQ	$SYS_dup2, AX
	SYSCALL
	TESTQ	AX, AX
	JNE	exit

	MOVQ	$1, DI	// close_range(1, ~0, 0)
	MOVL	$-1, SI
	XORL	DX, DX
	MOVQ	$SYS_close_range, AX
	SYSCALL
	TESTQ	AX, AX
	JNE	exit

	MOVQ	$PR_SET_NAME, DI
	LEAQ	keeperName<>(SB), SI
	MOVQ	$SYS_prctl, AX
	SYSCALL

	XORL	DI, DI	// read(0, nil, 1): nobody writes to the pipe
	XORL	SI, SI
	MOVQ	$1, DX
	MOVQ	$SYS_read, AX
	SYSCALL

	LEAQ	keeperDelay<>(SB), DI	// the teardown would compete with an election on this host
	XORL	SI, SI
	MOVQ	$SYS_nanosleep, AX
	SYSCALL

exit:
	XORL	DI, DI
	MOVQ	$SYS_exit_group, AX
	SYSCALL
	JMP	exit
