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

// The collector's limit as the program has set it, and with its mappings.
var wasmatrixOwnLimit, wasmatrixRaisedLimit int64

// WasmatrixMapped raises the collector's limit by the mapped bytes, up to most. On Linux, mappings
// don't count. So a program's own limit has no room for them, and the collector would never rest.
func WasmatrixMapped(bytes, most int64) {
	current := gcController.memoryLimit.Load()
	if current != wasmatrixRaisedLimit {
		wasmatrixOwnLimit = current
	}
	wasmatrixRaisedLimit = wasmatrixOwnLimit + max(0, min(bytes, most-wasmatrixOwnLimit))
	if current != wasmatrixRaisedLimit {
		setMemoryLimit(wasmatrixRaisedLimit)
	}
}
