package oci

import (
	"slices"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// spinAppType is the media type of the description of a Spin app, which Spin calls a locked app.
const spinAppType = "application/vnd.fermyon.spin.application.v1+config"

// IsSpinApp reports whether `spin registry push` has written the image.
func (i *Image) IsSpinApp() bool { return i.spinApp().Digest != "" }

// spinApp returns the blob with the locked app. It is a layer, or the configuration if the image is
// from an early version of Spin.
func (i *Image) spinApp() ocispec.Descriptor {
	for _, blob := range append(slices.Clone(i.manifest.Layers), i.manifest.Config) {
		if blob.MediaType == spinAppType {
			return blob
		}
	}
	return ocispec.Descriptor{}
}
