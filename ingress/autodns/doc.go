// Package autodns keeps the DNS records of the routes' host names pointed at the nodes that serve.
//
// The leader works in rounds: it reads the zones, makes a plan for each name, and takes its steps.
// Plans are pure functions of the zone and the cluster. After any prefix of the steps, the name
// still has an address and the next plan continues, so a new leader needs nothing from the old one.
//
// A record is the cluster's if a TXT record marks its name, and the metadata lists its address.
// Both are written before the record. A name without a route keeps its records, so an incomplete
// list of routes does no harm.
//
// DNS services know no terms. A leader confirms its leadership before each step, and reads the
// zones again soon afterwards, which repairs a late step of its predecessor.
//
// The package also answers DNS challenges for package autotls. It asks no resolver for records.
package autodns
