package api

import (
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Secret describes a secret without its value.
type Secret struct {
	Name      string     `json:"name"`
	ChangedAt *time.Time `json:"changed_at"`
	// The names of the live instances that use it, their number, and how many lack the current value.
	UsedBy    []string `json:"used_by"`
	Instances uint32   `json:"instances"`
	Outdated  uint32   `json:"outdated"`
	// Why an instance has returned to its earlier values, if one has.
	Error string `json:"error"`
}

// FromSecret converts the status of a secret.
func FromSecret(s *pb.SecretStatus) Secret {
	return Secret{
		Name: s.GetName(), ChangedAt: timeOf(s.GetChangedAt()), UsedBy: append([]string{}, s.GetUsedBy()...),
		Instances: s.GetInstances(), Outdated: s.GetOutdated(), Error: s.GetError(),
	}
}
