// Package availability checks that apps answer while a fault lasts. The storms in package chaos
// check the data after a repair instead.
//
// A [Site] is a cluster of three hosts with simulated disks. A [Role] says what the host
// that gets the [Fault] does, and [Visitors] read and write through each host. The test combines
// each fault with each role, and package bench measures some of these rows.
//
// Real faults lie between these rows. So [Draw] takes a fault's kind, amount and course from
// continuous ranges, and the same visitors judge it. Another test makes all hosts slow or busy, and
// checks that nothing moves.
//
// Each row has a new cluster. A cluster remembers a fault for up to an hour, and then handles the
// next one differently: for example, it doesn't repeat an alert.
//
// Except for busy, the apps in testdata answer alike. POST /APP/ID stores an item in each kind of
// storage that the app has. GET /APP/ID answers 404 unless all of that is there. A process answers
// with a random text that it chose when it started.
//
// The package needs Linux and root.
//
//test:alone
package availability
