// Answers each line with the time in nanoseconds. Before each answer, signals arrive while the
// program reads the clock or random bytes through the vDSO, and just as it unblocks them. Go treats
// these cases specially on Arm.
package main

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"
	"unsafe"
)

func setMask(mask uint64) {
	const sigSetMask = 2
	syscall.RawSyscall6(syscall.SYS_RT_SIGPROCMASK, sigSetMask, uintptr(unsafe.Pointer(&mask)), 0, 8, 0, 0)
}

func main() {
	runtime.LockOSThread()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1)
	reader := make(chan int)
	go func() {
		runtime.LockOSThread()
		reader <- syscall.Gettid()
		for bytes := make([]byte, 256); ; {
			time.Now()
			rand.Read(bytes)
		}
	}()
	other := <-reader
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		for round := 0; round < 100; round++ {
			syscall.Tgkill(os.Getpid(), other, syscall.SIGUSR1)
			<-signals
			setMask(1 << (syscall.SIGUSR1 - 1))
			syscall.Tgkill(os.Getpid(), syscall.Gettid(), syscall.SIGUSR1)
			setMask(0)
			<-signals
		}
		fmt.Println(time.Now().UnixNano())
	}
}
