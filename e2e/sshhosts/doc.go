// Package sshhosts tests the commands of `cluster`, `dns set`, the workflows for CI and the guide
// as a user meets them.
//
// Each server has namespaces of its own, an overlay of this machine's files in memory, and
// OpenSSH's sshd. The servers share a public and a private network. A laptop reaches only their
// port 22. The test itself is the rest of the internet: visitors, the DNS server Knot, and the ACME
// authority Pebble. No route leads out, and no process outlives the test.
//
// The servers have no real systemd, because that would change the cgroups of this machine. The
// program in testdata/systemctl runs the shipped unit instead. It applies the user, directories,
// credentials, environment, capabilities, read-only files, readiness, watchdog, restarts and stop.
// It skips the listed settings that filter system calls or hide parts of the kernel, and refuses
// all other settings and commands. `make test-systemd` gives one server a real systemd, in QEMU.
//
// The tests need root, sshd, sudo and knotd, and one needs ufw. Most run only in `make large`. To
// try something by hand, run a script in which `on laptop COMMAND` or `on a COMMAND` enters a
// machine:
//
//	go test -tags all ./e2e/sshhosts -v -run ByHand -script FILE
package sshhosts
