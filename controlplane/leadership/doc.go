// Package leadership holds what every part of a leader needs: its term, its recovery and its
// proofs.
//
// A [Term] ends when the node stops leading. It gives orders their fence, and asks the voters
// whether the node still leads. [Recovery] rebuilds the view from the ListInstances of all agents
// and from the copies of other voters, and tells how complete the view is. The [Notary] signs
// orders, and checks the proofs of records.
//
// Elections are the job of package cluster. Package controlplane begins and ends the terms.
//
//test:core
package leadership
