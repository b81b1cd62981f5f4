package rig

import (
	"container/heap"
	"errors"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// relay takes packets or system calls from a descriptor, and gives each back at its time. It waits
// in the kernel, because Go's timers can be a millisecond late.
type relay struct {
	fd   int
	take func() error // is called when fd is readable, and calls hold

	under queue
	count uint64
}

// start runs the relay until the test ends, and then closes its descriptor.
func (r *relay) start(t T, what string) {
	t.Helper()
	var stop [2]int
	if err := unix.Pipe2(stop[:], unix.O_CLOEXEC); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	check := func(errs ...error) {
		if err := errors.Join(errs...); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	var work sync.WaitGroup
	work.Go(func() {
		check(punctually(func() error { return r.run(stop[0]) }), unix.Close(r.fd), unix.Close(stop[0]))
	})
	t.Cleanup(func() {
		check(unix.Close(stop[1]))
		work.Wait()
	})
}

func (r *relay) run(stop int) error {
	fds := []unix.PollFd{{Fd: int32(r.fd), Events: unix.POLLIN}, {Fd: int32(stop), Events: unix.POLLIN}}
	for {
		for len(r.under) > 0 && time.Until(r.under[0].at) <= 0 {
			if err := heap.Pop(&r.under).(held).give(); err != nil {
				return err
			}
		}
		wait := time.Hour
		if len(r.under) > 0 {
			wait = max(0, time.Until(r.under[0].at))
		}
		timeout := unix.NsecToTimespec(int64(wait))
		_, err := unix.Ppoll(fds, &timeout, nil)
		if err == nil && fds[1].Revents != 0 {
			return nil
		}
		if err == nil && fds[0].Revents != 0 {
			err = r.take()
		}
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// hold calls give at a later time.
func (r *relay) hold(until time.Time, give func() error) {
	r.count++
	heap.Push(&r.under, held{until, r.count, give})
}

// punctually calls do on a thread with exact timers and a short time slice. Since Linux 6.12, such
// a thread interrupts busy ones when it wakes up, although its share of the CPU stays the same.
func punctually(do func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	usual, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		return err
	}
	set := func(attr *unix.SchedAttr, slack uintptr) error {
		return errors.Join(unix.SchedSetAttr(0, attr, 0), unix.Prctl(unix.PR_SET_TIMERSLACK, slack, 0, 0, 0))
	}
	short := *usual
	short.Runtime = uint64(100 * time.Microsecond)
	if err = set(&short, 1); err == nil {
		err = do()
	}
	return errors.Join(err, set(usual, 0))
}

// held is a delayed message: a packet, or the reply to a system call.
type held struct {
	at     time.Time
	number uint64 // orders messages with the same time
	give   func() error
}

// queue is a heap of messages ordered by their time.
type queue []held

var _ heap.Interface = (*queue)(nil)

// Len returns the number of messages.
func (q queue) Len() int { return len(q) }

// Less reports whether message i is due before message j.
func (q queue) Less(i, j int) bool {
	if q[i].at.Equal(q[j].at) {
		return q[i].number < q[j].number
	}
	return q[i].at.Before(q[j].at)
}

// Swap swaps two messages.
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }

// Push adds a message.
func (q *queue) Push(one any) { *q = append(*q, one.(held)) }

// Pop removes the last message.
func (q *queue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
