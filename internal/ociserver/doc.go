// Package ociserver starts a real OCI registry for tests, and fills it with images.
//
// Clients reach the registry through a proxy, in which a test can count and disturb requests.
package ociserver
