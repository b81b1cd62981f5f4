package rig

import (
	"path/filepath"
	"time"
)

// BuildWithShortDays is like BuildClient, for nodes whose days last a minute. See package calendar.
func BuildWithShortDays(dir string) (Product, error) {
	root, err := Root()
	if err != nil {
		return Product{}, err
	}
	binary := filepath.Join(dir, "wasmatrix")
	return NewProduct(binary), build(root, binary, "CGO_ENABLED=0", withPatch("-trimpath", tags+",shortdays")...)
}

// BuildWithShortPauses is like BuildClient, for nodes whose HTTP clients may pause only for a time.
func BuildWithShortPauses(dir string, pause time.Duration) (Product, error) {
	root, err := Root()
	if err != nil {
		return Product{}, err
	}
	binary := filepath.Join(dir, "wasmatrix")
	link := "-ldflags=-s -w -X github.com/wasmatrix/wasmatrix/ingress.pauseForTests=" + pause.String()
	return NewProduct(binary), build(root, binary, "CGO_ENABLED=0", withPatch("-trimpath", tags, link)...)
}
