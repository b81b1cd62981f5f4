package disk

// BeyondReserve returns how many bytes data can take until only the reserve is free, if the logs of
// apps give way. The number is negative if the reserve is in use. It also returns the reserve.
func (b *Budget) BeyondReserve() (bytes, reserve int64) {
	s := b.look()
	return s.free + b.used[Logs].Load() - s.reserve, s.reserve
}
