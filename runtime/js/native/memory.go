package native

// chargeStep is the unit in which a run charges the node's budget, in bytes. Most runs hold less,
// and charge nothing.
const chargeStep = 64 << 10

// Hold counts memory that the host keeps for the guest between calls, or releases it if bytes is
// negative. It waits while the node is short of memory. It returns a RangeError if that lasts, or
// if the host would keep more than the guest's own limit.
func (r *Run) Hold(bytes int) error {
	if bytes > 0 && bytes > r.MemoryLimit-r.Held() {
		return RangeError("the open streams and requests need more than %d MiB: close some, or raise --memory", r.MemoryLimit>>20)
	}
	return r.count(r.held+bytes, r.inCall)
}

// Held returns the sum of all calls of [Run.Hold]. That of a process includes its children.
func (r *Run) Held() int {
	if r.Process != nil {
		return int(r.Process.Shared.Held.Load())
	}
	return r.held
}

// HoldInCall says that the current call needs at least so many bytes, until [Run.EndCall]. It waits
// like [Run.Hold].
func (r *Run) HoldInCall(bytes int) error { return r.count(r.held, max(bytes, r.inCall)) }

// EndCall releases the memory of [Run.HoldInCall].
func (r *Run) EndCall() { _ = r.count(r.held, 0) } // releasing never fails

func (r *Run) count(held, inCall int) error {
	switch more := ((held+inCall)/chargeStep - (r.held+r.inCall)/chargeStep) * chargeStep; {
	case more < 0:
		r.Buffers.Give(int64(-more))
	case more > 0 && r.Buffers != nil:
		if err := r.Reserve(more); err != nil {
			return RangeError("%v", err)
		}
	}
	if r.Process != nil && held != r.held {
		r.Process.Shared.Held.Add(int64(held - r.held))
	}
	r.held, r.inCall = held, inCall
	return nil
}

// SizeOf returns the bytes of the texts and buffers in a result.
func SizeOf(result any) (size int) {
	switch r := result.(type) {
	case string:
		return len(r)
	case []byte:
		return len(r)
	case JSON:
		return len(r)
	case []string:
		for _, text := range r {
			size += len(text)
		}
	case []any:
		return SizeOfAll(r)
	}
	return size
}

// SizeOfAll returns the sum of [SizeOf].
func SizeOfAll(values []any) (size int) {
	for _, v := range values {
		size += SizeOf(v)
	}
	return size
}
