package main

// largeFrames calls a function with a large frame on new, small stacks. The loop before the call
// takes so long that the node often asks for a preemption meanwhile.
func largeFrames(string) any {
	for range 200 {
		done := make(chan int)
		go func() {
			sum := 0
			for n := range 500_000 {
				sum += n ^ sum
			}
			done <- largeFrame(sum)
		}()
		<-done
	}
	return "whole"
}

//go:noinline
func largeFrame(n int) int {
	var frame [32 << 10]byte
	frame[uint(n)%uint(len(frame))] = 2
	return fibonacci(2 + int(frame[0]))
}
