package provider

import (
	"github.com/wasmatrix/wasmatrix/capability"
)

// TCP implements [capability.Directory]. Connections always begin on the guest's node.
func (h *Host) TCP(c capability.Call) (capability.TCP, error) {
	e, err := h.find(c, capability.TypeTCP)
	if err != nil {
		return nil, err
	}
	if e.here == nil {
		return nil, here{h}.elsewhere(e)
	}
	<-e.here.tried // it has no backend to wait for
	engine, err := e.serving()
	return engine.TCP, err
}
