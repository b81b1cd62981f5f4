package rig

import "path/filepath"

// BuildWithShortDays is like BuildClient, for nodes whose days last a minute. See package calendar.
func BuildWithShortDays(dir string) (Product, error) {
	root, err := Root()
	if err != nil {
		return Product{}, err
	}
	binary := filepath.Join(dir, "wasmatrix")
	return NewProduct(binary), build(root, binary, "CGO_ENABLED=0", withPatch("-trimpath", tags+",shortdays")...)
}
