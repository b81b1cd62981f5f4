package provider

import "github.com/wasmatrix/wasmatrix/capability"

// SQL implements [capability.Directory].
func (h *Host) SQL(c capability.Call) (capability.SQL, error) {
	e, err := h.find(c, capability.TypeSQL)
	if err != nil {
		return nil, err
	}
	if e.here == nil {
		return nil, here{h}.elsewhere(e)
	}
	engine, err := e.serving()
	return engine.SQL, err
}
