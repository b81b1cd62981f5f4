package problem

import pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"

// OfDNS returns the problems of the DNS records.
func OfDNS(s *pb.DNSStatus) (all List) {
	if s.GetError() != "" {
		all.Add(Warning, DNS, "", "", "The DNS records can't be kept up to date: %s. `wasmatrix dns set URL` replaces the credentials",
			s.GetError())
	}
	for _, e := range s.GetNodes() {
		if e.GetProblem() {
			all.Add(Warning, DNS, "node "+e.GetName(), "", "Node %s has a problem with DNS: %s", e.GetName(), e.GetDetail())
		}
	}
	for _, e := range s.GetNames() {
		if e.GetProblem() {
			all.Add(Warning, DNS, e.GetName(), "", "The cluster doesn't manage the DNS records of %s: %s", e.GetName(), e.GetDetail())
		}
	}
	return all
}
