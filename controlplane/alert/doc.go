// Package alert tells people when a problem begins and ends: as an event, and in a message to each
// receiver.
//
// One node speaks: the leader, or one voter while there is none. So nothing here needs Raft, except
// for changing the receivers. Each voter has a file with the receivers, and with a notice for what
// each has heard last about each problem. The speaker exchanges notices with the other voters, and
// the later one wins. So a new speaker neither repeats a problem nor forgets its end. In a
// partition, each side has a speaker.
//
// There is no queue. A message has all that its receiver hasn't heard, so one that is delayed only
// gets longer. Critical problems overtake a message that is delayed.
package alert
