// Package view holds what one node knows of the cluster, whether or not it leads.
//
// A [View] lives as long as its node. Its [Directory] looks nodes up in gossip and the metadata. On
// a voter, the reports of all agents fill the ledger, the [EventLog], the load figures of the
// [Board] and the [Usages] of instances. So a newly elected leader starts with a warm copy.
//
// [Copies] exchanges the records of silent nodes with other voters, and keeps them in a file.
// [Vacancy] notices and explains a missing leader.
//
// The package sends no orders, and decides nothing about instances or nodes.
//
//test:core
package view
