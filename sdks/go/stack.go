package holdfast

// growStack grows a new goroutine's stack to 8 KiB, which a handler with a step needs anyway. The runtime adjusts
// every frame when it moves a stack, so that is cheapest while there are few.
func growStack() { largeFrame(-1) }

// largeFrame has an array that the compiler cannot remove, and that a negative index leaves untouched.
//
//go:noinline
func largeFrame(index int) byte {
	if index < 0 {
		return 0
	}
	var frame [4 << 10]byte
	return frame[index]
}
