package api

import pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"

// DNS describes the DNS records that the cluster keeps.
type DNS struct {
	// Empty if it keeps none.
	URL   string     `json:"url"`
	Names []DNSEntry `json:"names"`
	Nodes []DNSEntry `json:"nodes"`
	// Why the last attempt to read or change the zones has failed.
	Error string `json:"error"`
}

// DNSEntry describes a host name or a node.
type DNSEntry struct {
	Name      string   `json:"name"`
	State     string   `json:"state"`
	Addresses []string `json:"addresses"`
	Detail    string   `json:"detail"`
}

// FromDNS converts the status of the DNS records.
func FromDNS(s *pb.DNSStatus) DNS {
	convert := func(entries []*pb.DNSEntry) []DNSEntry {
		all := []DNSEntry{}
		for _, e := range entries {
			all = append(all, DNSEntry{e.GetName(), e.GetState(), append([]string{}, e.GetAddresses()...), e.GetDetail()})
		}
		return all
	}
	return DNS{URL: s.GetUrl(), Names: convert(s.GetNames()), Nodes: convert(s.GetNodes()), Error: s.GetError()}
}
