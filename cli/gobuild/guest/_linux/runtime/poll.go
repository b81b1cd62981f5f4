package runtime

// WasmatrixOwnDescriptors is the first descriptor that exists only in package syscall.
const WasmatrixOwnDescriptors = 1 << 20

func netpollarm(pd *pollDesc, mode int) {
	if pd.fd < WasmatrixOwnDescriptors {
		wasiNetpollarm(pd, mode)
	}
}

// WasmatrixReady wakes the goroutines that wait for such a descriptor.
func WasmatrixReady(fd int) {
	systemstack(func() {
		var ready gList
		for _, pd := range pds {
			if pd.fd == uintptr(fd) {
				netpollAdjustWaiters(netpollready(&ready, pd, 'r'+'w'))
			}
		}
		injectglist(&ready)
	})
}

// WasmatrixMemory returns how many bytes the heap should have at most.
func WasmatrixMemory() int64 { return min(readGOMEMLIMIT(), 3<<30) }
