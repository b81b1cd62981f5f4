package node

// leastMemory is what a node needs to compile and run a large program, in bytes. A lower
// --max-memory limits only the apps.
const leastMemory = 512 << 20

func (n *node) limitMemory(limit uint64) { n.memory.SetLimit(int64(limit), leastMemory) }
