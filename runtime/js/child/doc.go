// Package child lets a process start its own code: node:child_process, node:cluster and
// node:worker_threads.
//
// Children and workers are the same thing to the host: another guest of the same script, which the
// runtime puts under the limits and the gate of the main process. This package has what connects
// them: pipes, signals, exit codes, and the ports of their servers. None of that leaves the
// process, so none of it waits at the gate.
//
// No function but childAwait waits. A guest that can't go on gets the event [live.Changed] when it
// may, and then tries everything again. No other program can start, and no memory is shared.
//
//test:later
package child
