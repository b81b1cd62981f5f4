package api

import (
	"strings"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Preview describes an app that has a copy of another one's data, and expires.
type Preview struct {
	App string `json:"app"`
	// The app in production.
	Of string `json:"of"`
	// "cloning", "ready" or "removing".
	State     string     `json:"state"`
	ClonedAt  *time.Time `json:"cloned_at"`
	ExpiresAt *time.Time `json:"expires_at"`
}

// FromPreview converts a preview, which may be nil.
func FromPreview(p *pb.Preview) *Preview {
	if p == nil {
		return nil
	}
	return &Preview{
		App: p.GetApp(), Of: p.GetOf(), State: strings.ToLower(strings.TrimPrefix(p.GetState().String(), "STATE_")),
		ClonedAt: timeOf(p.GetClonedAt()), ExpiresAt: timeOf(p.GetExpiresAt()),
	}
}
