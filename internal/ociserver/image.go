package ociserver

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"

	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
)

// Blob is a layer or a configuration.
type Blob struct {
	Type    string
	Content string
}

// Put stores an image as REPOSITORY:TAG, and returns its manifest.
func (s *Server) Put(name string, config Blob, layers ...Blob) ocispec.Descriptor {
	s.tb.Helper()
	var all []ocispec.Descriptor
	for _, blob := range append([]Blob{config}, layers...) {
		desc := content.NewDescriptorFromBytes(blob.Type, []byte(blob.Content))
		s.must(s.repository(name).Blobs().Push(s.tb.Context(), desc, bytes.NewReader([]byte(blob.Content))))
		all = append(all, desc)
	}
	return s.tag(name, ocispec.MediaTypeImageManifest, ocispec.Manifest{
		Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageManifest, Config: all[0], Layers: all[1:],
	})
}

// PutIndex stores an index of manifests of the same repository.
func (s *Server) PutIndex(name string, manifests ...ocispec.Descriptor) ocispec.Descriptor {
	s.tb.Helper()
	return s.tag(name, ocispec.MediaTypeImageIndex, ocispec.Index{
		Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageIndex, Manifests: manifests,
	})
}

func (s *Server) tag(name, mediaType string, manifest any) ocispec.Descriptor {
	s.tb.Helper()
	raw, err := json.Marshal(manifest)
	s.must(err)
	desc, to := content.NewDescriptorFromBytes(mediaType, raw), s.repository(name)
	s.must(to.PushReference(s.tb.Context(), desc, bytes.NewReader(raw), to.Reference.Reference))
	return desc
}

func (s *Server) repository(name string) *remote.Repository {
	s.tb.Helper()
	ref, err := registry.ParseReference(s.direct + "/" + name)
	s.must(err)
	login := auth.StaticCredential(s.direct, auth.Credential{Username: User, Password: s.password})
	return &remote.Repository{Reference: ref, PlainHTTP: true, Client: &auth.Client{Credential: login}}
}

// Tar returns an archive with files, which are given as a name and a content in turn.
func Tar(files ...string) string {
	var out bytes.Buffer
	archive := tar.NewWriter(&out)
	for n := 0; n < len(files); n += 2 { // a buffer accepts all writes
		_ = archive.WriteHeader(&tar.Header{Name: files[n], Size: int64(len(files[n+1])), Mode: 0o644})
		_, _ = archive.Write([]byte(files[n+1]))
	}
	_ = archive.Close()
	return out.String()
}

// Gzip returns compressed content.
func Gzip(content string) string {
	var out bytes.Buffer
	compressed := gzip.NewWriter(&out)
	_, _ = compressed.Write([]byte(content)) // a buffer accepts all writes
	_ = compressed.Close()
	return out.String()
}
