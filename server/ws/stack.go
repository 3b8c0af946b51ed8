package ws

// reserveStack grows a new goroutine's stack to 32 KiB at once, while it is nearly empty. A
// statement would otherwise double it several times, and each time copy and adjust all its frames.
//
//go:noinline
func reserveStack() {
	var frame [16 << 10]byte
	useFrame(frame[:])
}

//go:noinline
func useFrame([]byte) {}
