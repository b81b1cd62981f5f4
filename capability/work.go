package capability

import (
	"fmt"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// WorkGrant returns the grant with which the node of an instance takes the jobs or messages that
// start its guests. The guests don't get it. It is nil if the spec has neither a queue nor a
// subject.
func WorkGrant(s *pb.InstanceSpec) (*Grant, error) {
	switch subject := s.GetOnMessage(); {
	case subject != "":
		g := &Grant{CapabilityId: TypeMessaging, ProviderType: TypeMessaging, Permissions: []string{subscribeTo + subject}}
		if err := ValidatePermission(TypeMessaging, subscribeTo+subject); err != nil {
			return nil, fmt.Errorf("--on-message: %w", err)
		}
		return g, nil
	case s.GetQueue() != "":
		q, err := ParseQueue(s.GetApp(), s.GetQueue())
		if err != nil {
			return nil, fmt.Errorf("--queue: %w", err)
		}
		return &Grant{CapabilityId: TypeQueue, ProviderType: TypeQueue, Permissions: []string{queueWork + q.String()}}, nil
	}
	return nil, nil //nolint:nilnil // see above
}
