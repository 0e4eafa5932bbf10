package tlsstate

// GrowStack takes a new goroutine's stack to the 16 KB that a handshake needs, in one step and while it is still shallow. Growing
// step by step inside crypto/tls copies deep stacks, which costs about 4 % of a connection's CPU time. Pass 0: the argument keeps the compiler
// from removing the frame.
//
//go:noinline
func GrowStack(i int) byte {
	const frame = 10 << 10 // the runtime rounds up to a power of two
	var room [frame]byte
	return room[i]
}
