package net

import (
	"errors"
	"internal/strconv"
	"os"
	"sync"
	"syscall"
	"time"
)

// WasmatrixRemark writes a note to the log, once. Package glue sets it.
var WasmatrixRemark = func(format string, args ...any) {}

// wasmatrixBound has the keys of the files that this run has created for sockets.
var wasmatrixBound sync.Map

// wasmatrixPrepare does what Linux does with the addresses of a new socket. Either may be nil.
func wasmatrixPrepare(local, remote sockaddr) error {
	if _, ok := remote.(*UnixAddr); ok {
		if _, err := wasmatrixSocketFile(remote); err != nil {
			return os.NewSyscallError("connect", err)
		}
		if _, listens := sockets.Load(fakeAddr(remote)); !listens {
			return os.NewSyscallError("connect", syscall.ECONNREFUSED)
		}
	}
	if at, _ := local.(*UDPAddr); at != nil && at.Port != 0 {
		WasmatrixRemark("guests have no UDP, so port %d gets only the program's own datagrams", at.Port)
	}
	if wasmatrixPath(local) == "" {
		return nil
	}
	return os.NewSyscallError("bind", wasmatrixBind(local))
}

// wasmatrixPath returns the file of an address, or "" if it has none.
func wasmatrixPath(a sockaddr) string {
	if at, _ := a.(*UnixAddr); at != nil && at.Name != "" && at.Name[0] != '@' && at.Name[0] != 0 {
		return at.Name
	}
	return ""
}

// wasmatrixKey returns the key of an address, or none if Go's own is right. Go would give TCP and UDP
// the same ports.
func wasmatrixKey(a sockaddr) fakeSockAddr {
	if at, ok := a.(*UDPAddr); ok {
		return fakeSockAddr{at.family(), "udp " + at.String()}
	}
	key, _ := wasmatrixSocketFile(a) // wasmatrixPrepare reports that
	return key
}

// wasmatrixSocketFile returns the key of a socket that has a file. The key is the inode, so every
// path to the file reaches the socket.
func wasmatrixSocketFile(a sockaddr) (key fakeSockAddr, _ error) {
	path := wasmatrixPath(a)
	if path == "" {
		return key, nil
	}
	var file syscall.Stat_t
	if err := syscall.Stat(path, &file); err != nil {
		return key, err
	}
	return fakeSockAddr{syscall.AF_UNIX, strconv.FormatUint(file.Ino, 10)}, nil
}

// wasmatrixBind creates the file of a socket. It replaces one that an earlier run has left: a
// volume may include /run and /tmp, which programs expect to be empty after a crash of their host.
func wasmatrixBind(a sockaddr) error {
	path := wasmatrixPath(a)
	if old, err := os.Lstat(path); err == nil && old.Mode()&os.ModeSocket != 0 {
		if _, ours := wasmatrixBound.Load(fakeAddr(a)); !ours {
			if err := syscall.Unlink(path); err != nil {
				return err
			}
		}
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o777)
	if os.IsExist(err) {
		return syscall.EADDRINUSE
	}
	if err == nil {
		wasmatrixBound.Store(fakeAddr(a), true)
		err = file.Close()
	}
	if err == nil {
		err = os.Chtimes(path, time.Now(), time.Unix(os.WasmatrixSocketTime, 0))
	}
	return errors.Unwrap(err) // the caller names the path
}

// wasmatrixDeliverable returns an error for a datagram that Go would drop.
func (ffd *fakeNetFD) wasmatrixDeliverable(sa syscall.Sockaddr) error {
	to, ok := ffd.fd.addrFunc()(sa).(*UDPAddr)
	if !ok {
		return nil
	}
	if peer, ok := sockets.Load(fakeAddr(to)); ok && peer.(*netFD).queue != nil {
		return nil
	}
	return wasmatrixNoUDP(to)
}

// wasmatrixNoUDP also writes to the log, because few programs look at the errors of datagrams.
func wasmatrixNoUDP(to Addr) error {
	WasmatrixRemark("guests have no UDP, so nothing is sent to %s; use TCP or HTTP", to)
	return errors.New("guests of wasmatrix have no UDP")
}
