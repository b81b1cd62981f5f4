// Package notify publishes the cluster's events as CloudEvents 1.0 in JSON. It sends them to the
// messaging subjects wasmatrix.events.TYPE, which every node's NATS server has, and to webhooks.
//
// The leader sends the events, or one of the voters while there is none.
//
// It needs no queue of its own, since the control plane keeps the
// latest events anyway ([view.EventLog]). Each receiver has a position in that log and gets
// one event at a time. If a receiver is so slow that its next event was dropped from the log, it
// misses that event, which is counted. So nothing waits for a slow receiver.
//
// Events are delivered at least once, even when the leader changes. All voters have the events, but
// not the positions of the receivers. So the leader announces them several times a second on the
// messaging subject wasmatrix.delivered.RECEIVER: for each run of each agent, the number of the
// last delivered event ([progress]). A new leader continues from there. Events that were delivered
// but not announced are sent again with the same id.
//
// Nothing is stored on disk. If all voters restart at the same time, undelivered events are lost.
package notify
